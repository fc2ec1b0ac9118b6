package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"apus/cmd/aio"
)

const kmsVariable = "MINIO_KMS_SECRET_KEY"

// readStoredConfig is like aio.ReadConfig, for the first drive that holds a cluster.
func (o *aioOptions) readStoredConfig() (stored aio.Config, err error) {
	for _, dir := range append([]string{o.Dir}, o.Drives...) {
		if stored, err = aio.ReadConfig(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return stored, err
}

// resolveEncryptionKey reads MinIO's key. A new cluster needs it in MinIO's form, which rules out a placeholder or a weak password.
func (o *aioOptions) resolveEncryptionKey(env environment) error {
	if o.EncryptionKey, _ = env(kmsVariable); o.EncryptionKey == "" {
		return nil
	}
	if o.given["encrypt"] && !o.Encrypt {
		return fmt.Errorf("--encrypt=false contradicts %s; omit one of the two", kmsVariable)
	}
	if !o.memory {
		if _, err := o.readStoredConfig(); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	_, encoded, _ := strings.Cut(o.EncryptionKey, ":")
	if key, err := base64.StdEncoding.DecodeString(encoded); err != nil || len(key) != 32 {
		return fmt.Errorf("%s must be NAME:KEY, where KEY is 32 bytes in base64; generate one with: echo my-key:$(openssl rand -base64 32)", kmsVariable)
	}
	return nil
}
