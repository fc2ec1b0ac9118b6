package harness

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
)

// EncryptionOption overrides whether a run encrypts: "off", "on", or the name of a keymaster filter.
const EncryptionOption = "encryption"

// nextSecret is the ID of the root secret that a rotation activates.
const nextSecret = "next"

// VaryEncryption returns cfg with encryption at rest in half of the runs. Half of those fetch
// their root secrets from a key server.
func VaryEncryption(w *engine.World, cfg cluster.Config) cluster.Config {
	return varyEncryption(w, cfg, false)
}

// Encrypt is like VaryEncryption, but encrypts in every run unless the option turns that off.
func Encrypt(w *engine.World, cfg cluster.Config) cluster.Config { return varyEncryption(w, cfg, true) }

func varyEncryption(w *engine.World, cfg cluster.Config, always bool) cluster.Config {
	rng := w.Stream("encryption")
	kinds := []string{cluster.Keymaster, cluster.Keymaster, cluster.KMSKeymaster, cluster.KMIPKeymaster}
	drawn := []string{"off", "on"}[rng.IntN(2)]
	e := &cluster.Encryption{Keymaster: kinds[rng.IntN(len(kinds))], First: []string{"", "first"}[rng.IntN(2)], Secrets: map[string][]byte{}}
	if always {
		drawn = "on"
	}
	switch choice := cmp.Or(w.Options[EncryptionOption], drawn); choice {
	case "off":
		return cfg
	case "on":
	default:
		e.Keymaster = choice
	}
	for _, id := range []string{e.First, nextSecret} {
		for range 4 {
			e.Secrets[id] = binary.BigEndian.AppendUint64(e.Secrets[id], rng.Uint64())
		}
	}
	return cfg.WithEncryption(e)
}

// CheckEncryptionOptions returns an error if EncryptionOption has an unknown value.
func CheckEncryptionOptions(w *engine.World) error {
	values := []string{"", "off", "on", cluster.Keymaster, cluster.KMSKeymaster, cluster.KMIPKeymaster}
	if v := w.Options[EncryptionOption]; !slices.Contains(values, v) {
		return fmt.Errorf("the option %s is %q; use one of %q", EncryptionOption, v, values[1:])
	}
	return nil
}

// decrypt decrypts the result of a scan if the cluster encrypts.
func decrypt(c *cluster.Cluster, seen *check.Seen) {
	if e := c.Encryption(); e != nil {
		check.RootSecrets(e.Secrets).Decrypt(seen)
	}
}
