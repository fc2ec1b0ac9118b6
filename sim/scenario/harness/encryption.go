package harness

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"apus/faults/plan"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
)

// Options that override what the seed chooses.
const (
	EncryptionOption = "encryption" // "off", "on", or the name of a keymaster filter
	RotationOption   = "rotation"   // "off" or "on", which implies encryption
)

// nextSecret is the ID of the root secret that a rotation activates.
const nextSecret = "next"

// VaryEncryption returns cfg with encryption at rest in half of the runs. Half of those fetch
// their root secrets from a key server.
func VaryEncryption(w *engine.World, cfg cluster.Config) cluster.Config {
	return varyEncryption(w, cfg, w.Options[RotationOption] == "on")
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

// CheckEncryptionOptions returns an error if an option for encryption has an unknown value.
func CheckEncryptionOptions(w *engine.World) error {
	values := []string{"", "off", "on", cluster.Keymaster, cluster.KMSKeymaster, cluster.KMIPKeymaster}
	if v := w.Options[EncryptionOption]; !slices.Contains(values, v) {
		return fmt.Errorf("the option %s is %q; use one of %q", EncryptionOption, v, values[1:])
	}
	if v := w.Options[RotationOption]; !slices.Contains(values[:3], v) {
		return fmt.Errorf("the option %s is %q; use on or off", RotationOption, v)
	}
	return nil
}

// watchPlaintext returns cfg with disks that show their writes to the plaintext checker.
func (s *simulation) watchPlaintext(cfg cluster.Config) cluster.Config {
	cfg.Disk.Written = func(file string, data []byte) {
		if s.cluster != nil && s.cluster.Encryption() != nil {
			s.plaintext.Written(file, data)
		}
	}
	return cfg
}

// decrypt decrypts the result of a scan if the cluster encrypts.
func decrypt(c *cluster.Cluster, seen *check.Seen) {
	if e := c.Encryption(); e != nil {
		check.RootSecrets(e.Secrets).Decrypt(seen)
	}
}

// checkEncryption adds the violations of a stopped cluster that encrypts.
func (s *simulation) checkEncryption() error {
	e := s.cluster.Encryption()
	if e == nil {
		return nil
	}
	s.world.Mark("encrypted with " + e.Keymaster)
	s.report.Checks += int64(len(s.history.Values) + len(s.seen.Records) + len(s.seen.Rows))
	s.addViolations(s.seen.Undecryptable)
	s.addViolations(s.plaintext.Violations(s.history))
	return s.rotation.CheckRetired(s.seen, s.report)
}

// planWithOutages returns the fault plan together with the times in which a proxy was down for
// the sake of its root secrets.
func (s *simulation) planWithOutages() plan.Plan {
	e, all := s.cluster.Encryption(), slices.Clone(s.plan)
	if e == nil {
		return all
	}
	for _, o := range e.Outages() {
		if o.From.After(s.start) && o.To.After(o.From) && o.From.Sub(s.start) <= s.healed {
			all = append(all, plan.Event{At: o.From.Sub(s.start), For: o.To.Sub(o.From), Kind: "restart", Target: o.Machine})
		}
	}
	slices.SortStableFunc(all, func(a, b plan.Event) int { return cmp.Compare(a.At, b.At) })
	return all
}
