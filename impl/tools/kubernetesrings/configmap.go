package kubernetesrings

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"apus/impl/host"
	"apus/impl/host/memory"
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
	// scratchFile is the name under which a builder passes through a file system in memory.
	scratchFile = "/builder"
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
	fs := memory.New(2*maxBuilderSize, clock)
	if err := host.ReplaceFile(fs, scratchFile, text); err != nil {
		return nil, err
	}
	return builder.Load(fs, clock.Now, scratchFile)
}

// put stores a builder and its ring.
func (m *configMap) put(clock host.Clock, kind health.Kind, b *builder.Builder, r *ring.Ring) error {
	fs := memory.New(2*maxBuilderSize, clock)
	if err := b.Save(fs, scratchFile); err != nil {
		return err
	}
	text, err := host.ReadFile(fs, scratchFile, maxBuilderSize)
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
