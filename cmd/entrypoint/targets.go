package entrypoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"apus/cmd/aio"
	"apus/cmd/internal/miniotarget"
)

const notifyPrefix = "MINIO_NOTIFY_"

var (
	notifyVariable = regexp.MustCompile(`^` + notifyPrefix + `([A-Z]+)_`)
	usesTLS        = regexp.MustCompile(`^(https:|amqps:|kafka:.*[?&]tls=true)`)
	enableVariable = regexp.MustCompile(`^` + notifyPrefix + `([A-Z]+)_ENABLE(_.+)?$`)
)

// targetVariables names the variables of one target, which are MINIO_NOTIFY_TYPE_KEY[_ID].
type targetVariables struct {
	typ    string // in lower case
	suffix string // empty or "_ID"
}

func (v targetVariables) name(key string) string {
	return notifyPrefix + strings.ToUpper(v.typ+"_"+key) + v.suffix
}

// readTargets takes the variables of MinIO's notification targets.
func (t *translation) readTargets() error {
	var all []targetVariables
	for _, name := range slices.Sorted(maps.Keys(t.out.Env)) {
		if m := enableVariable.FindStringSubmatch(name); m != nil && t.out.Env[name] != "" {
			all = append(all, targetVariables{strings.ToLower(m[1]), m[2]})
		}
	}
	for _, v := range all {
		settings, hasFiles := map[string]string{}, !slices.Contains(all, targetVariables{v.typ, v.suffix + "_FILE"})
		for _, key := range miniotarget.Keys(v.typ) {
			if hasFiles {
				if err := t.readSecret(v.name(key)); err != nil {
					return err
				}
			}
			settings[key] = t.take(v.name(key))
		}
		enable := cmp.Or(settings["enable"], t.take(v.name("enable"))) // a type that apus lacks has no keys
		isOn, ok := miniotarget.ParseEnable(enable)
		if !ok {
			return fmt.Errorf("%s should be on or off; was %q", v.name("enable"), enable)
		}
		if !isOn {
			continue
		}
		if err := t.addTarget(v, settings); err != nil {
			return err
		}
	}
	t.warnOfOtherTargets()
	return nil
}

func (t *translation) addTarget(v targetVariables, settings map[string]string) error {
	converted, notes, err := miniotarget.Convert(v.typ, strings.TrimPrefix(v.suffix, "_"), settings)
	if note, ok := errors.AsType[miniotarget.Note](err); ok {
		return fmt.Errorf("%s is on, but %s %s", v.name("enable"), v.name(note.Key), note.Text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w; remove the variable", v.name("enable"), err)
	}
	for _, note := range notes {
		// The broker's exchange has these properties as MinIO has read them, and refuses others.
		if note.Key != "durable" && note.Key != "auto_deleted" {
			return fmt.Errorf("%s %s; correct or remove it", v.name(note.Key), note.Text)
		}
		t.warn("%s %s", v.name(note.Key), note.Text)
	}
	t.out.Targets = append(t.out.Targets, aio.Target{
		Name: converted.Name, URL: converted.URL, Token: converted.Token, CACert: t.authoritiesFor(converted.URL),
	})
	if err := (aio.Config{Targets: t.out.Targets}).Validate(); err != nil {
		return fmt.Errorf("%s: %w", v.name("enable"), errors.Unwrap(err))
	}
	return nil
}

// authoritiesFor returns the certificates in MinIO's directory CAs, if a target's URL has a use for them.
func (t *translation) authoritiesFor(url string) (certificates []byte) {
	if t.certsDir == "" || !usesTLS.MatchString(url) {
		return nil
	}
	dir := path.Join(t.certsDir, "CAs")
	entries, _ := fs.ReadDir(t.in.Root, t.inRoot(dir)) // the directory is optional
	for _, entry := range entries {
		if text, err := t.readText(path.Join(dir, entry.Name())); err == nil && strings.Contains(text, "-----BEGIN CERTIFICATE-----") {
			certificates = append(certificates, text+"\n"...)
		}
	}
	return certificates
}

// warnOfOtherTargets takes the variables that belong to no enabled target, which MinIO ignores too.
func (t *translation) warnOfOtherTargets() {
	for _, name := range slices.Sorted(maps.Keys(t.out.Env)) {
		if m := notifyVariable.FindStringSubmatch(name); m != nil && t.take(name) != "" {
			t.warn("%s is ignored: it is no setting of an enabled target; each needs %sENABLE=on, with the same _ID suffix", name, m[0])
		}
	}
}
