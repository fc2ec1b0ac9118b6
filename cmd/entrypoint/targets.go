package entrypoint

import (
	"errors"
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
	enableVariable = regexp.MustCompile(`^` + notifyPrefix + `(WEBHOOK|KAFKA|AMQP)_ENABLE(_.+)?$`)
)

// targetVariables names the variables of one target, which are MINIO_NOTIFY_TYPE_KEY[_ID].
type targetVariables struct {
	typ    string // in lower case
	suffix string // empty or "_ID"
}

func (v targetVariables) name(key string) string {
	return notifyPrefix + strings.ToUpper(v.typ+"_"+key) + v.suffix
}

// readTargets takes the variables of MinIO's notification targets. As in MinIO, the server starts without a target whose settings are invalid.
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
		if on, ok := miniotarget.ParseEnable(settings["enable"]); !ok {
			t.warn("%s is ignored: use on or off", v.name("enable"))
		} else if on {
			t.addTarget(v, settings)
		}
	}
	t.warnOfOtherTargets()
	return nil
}

func (t *translation) addTarget(v targetVariables, settings map[string]string) {
	converted, warnings, err := miniotarget.Convert(v.typ, strings.TrimPrefix(v.suffix, "_"), settings)
	for _, w := range warnings {
		t.warn("%s %s", v.name(w.Key), w.Text)
	}
	targets := append(slices.Clone(t.out.Targets), aio.Target{Name: converted.Name, URL: converted.URL, Token: converted.Token, CACert: t.authoritiesFor(converted.URL)})
	if note, ok := errors.AsType[miniotarget.Note](err); ok {
		t.warn("%s is ignored: %s %s", v.name("enable"), v.name(note.Key), note.Text)
	} else if err := (aio.Config{Targets: targets}).Validate(); err != nil {
		t.warn("%s is ignored: %v", v.name("enable"), errors.Unwrap(err))
	} else {
		t.out.Targets = targets
	}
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

// warnOfOtherTargets takes the variables that belong to no target. Those of the types that apus lacks get one warning together.
func (t *translation) warnOfOtherTargets() {
	var unsupported []string
	for _, name := range slices.Sorted(maps.Keys(t.out.Env)) {
		switch m := notifyVariable.FindStringSubmatch(name); {
		case m == nil || t.take(name) == "":
		case miniotarget.Keys(strings.ToLower(m[1])) == nil:
			unsupported = append(unsupported, m[0]+"*")
		default:
			t.warn("%s is ignored: it is no setting of an enabled target; each needs %sENABLE=on, with the same _ID suffix", name, m[0])
		}
	}
	if unsupported != nil {
		t.warn("the variables %s are ignored: %s", strings.Join(slices.Compact(unsupported), ", "), miniotarget.Unsupported)
	}
}
