package aio

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// With Config.EncryptionKey, a directory's keymaster.conf has one option, sealedOption. Its value is the real file, encrypted:
// in base64, a salt, and the nonce, ciphertext and tag of AES-256-GCM. The daemons read the real file from memory.
// The root secret is not derived from the key, so that a directory can keep the secret with which it has already written.
const (
	keymasterConf    = "keymaster.conf"
	keymasterSection = "[keymaster]"
	sealedOption     = "sealed_secrets"
	saltSize         = 16
	kdfIterations    = 600_000 // of PBKDF2-HMAC-SHA256, because the key can be any text
)

func sealingCipher(key string, salt []byte) cipher.AEAD {
	derived, _ := pbkdf2.Key(sha256.New, key, salt, kdfIterations, 32) // these sizes are valid
	block, _ := aes.NewCipher(derived)
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// seal returns the option that holds a keymaster's configuration.
func seal(key, conf string) string {
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	return sealedOption + " = " + base64.StdEncoding.EncodeToString(sealingCipher(key, salt).Seal(salt, nil, []byte(conf), nil))
}

func unseal(key, value string) (string, error) {
	raw, err := base64.StdEncoding.DecodeString(value)
	if err != nil || len(raw) < saltSize {
		return "", errors.New("the value is damaged")
	}
	conf, err := sealingCipher(key, raw[:saltSize]).Open(nil, nil, raw[saltSize:], nil)
	return string(conf), err
}

// sealedValue returns the value of sealedOption in a keymaster's configuration.
func sealedValue(conf string) (value string, ok bool) {
	for _, line := range sectionLines(conf, keymasterSection) {
		if name, value, _ := strings.Cut(line, "="); strings.TrimSpace(name) == sealedOption {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

// newRootSecret returns the option of a new keymaster.conf. With a key, the secret itself never reaches a disk.
func (c *Config) newRootSecret() string {
	option := "encryption_root_secret = " + randomText(base64.StdEncoding.EncodeToString)
	if c.Dir == "" || c.EncryptionKey == "" {
		return option
	}
	return seal(c.EncryptionKey, keymasterSection+"\n"+option+"\n")
}

// openSecrets makes c.Dir encrypt objects under c.EncryptionKey, if that is set. It returns the
// content of keymaster.conf for the daemons, or "" if they can read the file itself.
func (c *Config) openSecrets() (string, error) {
	name := c.etc(keymasterConf)
	stored, err := readText(name)
	if errors.Is(err, fs.ErrNotExist) && c.EncryptionKey == "" {
		return "", nil
	}
	if errors.Is(err, fs.ErrNotExist) && !c.Encrypt {
		stored, err = c.createKeymasterConf()
	}
	if err != nil {
		return "", err
	}
	conf := string(stored)
	value, isSealed := sealedValue(conf)
	switch {
	case c.EncryptionKey == "" && isSealed:
		return "", invalid("EncryptionKey", "is not set, but the objects in %s are encrypted under it; set it to its earlier value", c.Dir)
	case c.EncryptionKey == "":
		return "", nil
	case isSealed:
		if conf, err = unseal(c.EncryptionKey, value); err != nil {
			return "", invalid("EncryptionKey", "does not decrypt %s (%v); set it to its earlier value", name, err)
		}
	default:
		if err := replaceFile(name, keymasterSection+"\n"+seal(c.EncryptionKey, conf)+"\n"); err != nil {
			return "", err
		}
	}
	return conf, c.enableEncryption()
}

// createKeymasterConf gives a directory that does not encrypt a root secret, and returns the new file's content.
func (c *Config) createKeymasterConf() ([]byte, error) {
	proxy, err := readText(c.etc(proxyConf))
	if err != nil {
		return nil, err
	}
	if hasEncryption.Match(proxy) {
		return nil, invalid("EncryptionKey", "%s disables encryption, and has a root secret elsewhere than in %s; omit the key", c.etc(proxyConf), keymasterConf)
	}
	text := keymasterSection + "\n" + c.newRootSecret() + "\n"
	return []byte(text), replaceFile(c.etc(keymasterConf), text)
}

var (
	hasEncryption = regexp.MustCompile(`(?m)^pipeline *=.* encryption `)
	pipelineEnd   = regexp.MustCompile(`(?m)^(pipeline *=.*?)(( proxy-logging)? proxy-server)$`)
)

// enableEncryption adds the filters that encrypt to the pipelines that lack them. The objects that exist stay as they are.
func (c *Config) enableEncryption() error {
	if c.Encrypt {
		return nil
	}
	for _, name := range []string{c.etc("internal-client.conf"), c.etc(proxyConf)} { // the proxy's file records that all are done
		text, err := readText(name)
		if err != nil {
			return err
		}
		if hasEncryption.Match(text) {
			continue
		}
		sections := fmt.Sprintf("\n[filter:keymaster]\nuse = egg:swift#keymaster\nkeymaster_config_path = %s\n\n[filter:encryption]\nuse = egg:swift#encryption\n",
			layout.FromHere(filepath.Dir(name), c.etc(keymasterConf)))
		if err := replaceFile(name, pipelineEnd.ReplaceAllString(string(text), "$1 keymaster encryption$2")+sections); err != nil {
			return err
		}
	}
	p, err := readProxySettings(disk(), c.etc(proxyConf))
	if err == nil && !p.encrypts {
		return invalid("EncryptionKey", "%s keeps the proxy from encrypting; enable the filter encryption there", c.etc(proxyConf))
	}
	c.Encrypt = true
	return err
}

// unsealedMachine is a machine whose daemons see the real content of a sealed keymaster.conf.
type unsealedMachine struct {
	*real.Machine
	secrets *memory.FS
}

func newUnsealedMachine(m *real.Machine, conf string) (unsealedMachine, error) {
	const space = 4 << 20
	secrets := overlayFS{upper: memory.New(space, real.Clock{})}
	return unsealedMachine{m, secrets.upper}, secrets.add("/"+keymasterConf, []byte(conf))
}

// Host implements group.Machine.
func (m unsealedMachine) Host(name string, log *slog.Logger) *host.Host {
	h := m.Machine.Host(name, log)
	h.FS = unsealedFS{h.FS.(diskFS), m.secrets} // directories need Linux
	return h
}

// diskFS is a file system with the optional methods that storage servers use.
type diskFS interface {
	host.FS
	host.Committer
	host.Exchanger
	host.XFS
}

type unsealedFS struct {
	diskFS
	secrets *memory.FS
}

// OpenFile implements host.FS. Each drive has a copy of the file.
func (u unsealedFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if path.Base(name) == keymasterConf && path.Base(path.Dir(name)) == "etc" {
		return u.secrets.OpenFile("/"+keymasterConf, flag, perm)
	}
	return u.diskFS.OpenFile(name, flag, perm)
}
