package entrypoint

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// The files in MinIO's certificate directory.
const certFile, keyFile = "public.crt", "private.key"

// takeScheme reports whether Bitnami's variable asks for TLS.
func (t *translation) takeScheme() (requiresTLS bool, err error) {
	switch scheme := t.take("MINIO_SCHEME"); strings.ToLower(scheme) {
	case "", "http":
		return false, nil
	case "https":
		return true, nil
	default:
		return false, fmt.Errorf("MINIO_SCHEME should be http or https; was %q", scheme)
	}
}

// useCertificate enables TLS if t.certsDir has a certificate and its key, and reports whether it has.
// It returns an error if the directory shows that TLS is wanted in a way that it would not get.
func (t *translation) useCertificate(isRequired bool) (bool, error) {
	cert, key := path.Join(t.certsDir, certFile), path.Join(t.certsDir, keyFile)
	hasPair := t.exists(cert) && t.exists(key)
	if !hasPair && isRequired {
		return false, fmt.Errorf("MINIO_SCHEME is https, but %s has no %s and %s; mount them, or set APUS_TLS=true instead", t.certsDir, certFile, keyFile)
	}
	entries, _ := fs.ReadDir(t.in.Root, t.inRoot(t.certsDir)) // the directory is optional
	for _, e := range entries {
		name := path.Join(t.certsDir, e.Name())
		if !hasPair && slices.Contains([]string{".crt", ".key", ".pem"}, path.Ext(name)) {
			return false, fmt.Errorf("%s exists, but TLS needs both %s and %s; name the files so, or empty the directory to serve HTTP", name, cert, key)
		}
		isKubernetesCopy := strings.HasPrefix(e.Name(), "..")
		if !isKubernetesCopy && t.exists(path.Join(name, keyFile)) {
			return false, fmt.Errorf("%s has a certificate for another name, but apus serves only %s; put all names into that one", name, cert)
		}
	}
	if hasPair {
		t.out.UsesFiles = true
		t.add("--tls-cert", cert, "--tls-key", key)
	}
	return hasPair, nil
}
