package kubernetesrings

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

const (
	changedKey    = "changed"
	podsKey       = "pods"
	ringSuffix    = ".ring.gz"
	builderSuffix = ".builder.gz"

	maxBuilderSize = 16 << 20
)

// configMap holds the fields of a Kubernetes ConfigMap that the command uses.
type configMap struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion,omitempty"`
	} `json:"metadata"`
	Data       map[string]string `json:"data"`
	BinaryData map[string][]byte `json:"binaryData"`
}

func (m *configMap) builder(clock host.Clock, kind health.Kind) (*builder.Builder, error) {
	key := string(kind) + builderSuffix
	b, err := decodeBuilder(clock, m.BinaryData[key])
	if err != nil {
		return nil, fmt.Errorf("the key %s of the ConfigMap %s is missing or damaged (%w); restore the ConfigMap from a backup", key, m.Metadata.Name, err)
	}
	return b, nil
}

func decodeBuilder(clock host.Clock, packed []byte) (*builder.Builder, error) {
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(z, maxBuilderSize))
	if err != nil {
		return nil, err
	}
	return builder.Decode(clock.Now, text)
}

// put stores a builder and its ring.
func (m *configMap) put(kind health.Kind, b *builder.Builder, r *ring.Ring) error {
	text, err := b.Encode()
	if err != nil {
		return err
	}
	var packed, ringFile bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(text)
	if err = errors.Join(err, z.Close(), r.Write(&ringFile)); err != nil {
		return err
	}
	m.BinaryData[string(kind)+builderSuffix], m.BinaryData[string(kind)+ringSuffix] = packed.Bytes(), ringFile.Bytes()
	return nil
}
