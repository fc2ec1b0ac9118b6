package importer

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"

	"apus/impl/client/s3"
)

// What a policy denies protects the copy from its first object on, whatever becomes of the import.

// onlyDenies returns a policy without its Allow statements, or nil if no others remain.
func onlyDenies(policy []byte) ([]byte, error) {
	if policy == nil {
		return nil, nil
	}
	var document map[string]jsontext.Value
	if err := json.Unmarshal(policy, &document); err != nil {
		return nil, err
	}
	statements := []jsontext.Value{document["Statement"]}
	if statements[0].Kind() == '[' {
		if err := json.Unmarshal(document["Statement"], &statements); err != nil {
			return nil, err
		}
	}
	statements = slices.DeleteFunc(statements, func(text jsontext.Value) bool {
		var s struct{ Effect string }
		return json.Unmarshal(text, &s) == nil && s.Effect == "Allow"
	})
	if len(statements) == 0 {
		return nil, nil
	}
	var err error
	if document["Statement"], err = json.Marshal(statements); err != nil {
		return nil, err
	}
	return json.Marshal(document, json.Deterministic(true))
}

// denyAll returns the policy that stands in for one whose Deny statements apus cannot enforce.
func denyAll(bucket string) []byte {
	const format = `{"Version":"2012-10-17","Statement":[{"Sid":"ImportedPolicyWasRefused","Effect":"Deny","Principal":"*","Action":"s3:*",` +
		`"Resource":["arn:aws:s3:::%[1]s","arn:aws:s3:::%[1]s/*"]}]}`
	return fmt.Appendf(nil, format, bucket)
}

// keepDenies gives a bucket the Deny statements of a policy, which may be nil, as its policy. If it refuses them, it denies everything.
func keepDenies(ctx context.Context, b *s3.Bucket, policy []byte) error {
	denies, err := onlyDenies(policy)
	switch {
	case err != nil:
	case denies == nil:
		return deleteSetting(ctx, b, bucketPolicy)
	default:
		if err := b.SetSetting(ctx, bucketPolicy, denies); !isRefusal(err) {
			return err
		}
	}
	return b.SetSetting(ctx, bucketPolicy, denyAll(b.Name))
}
