package access

import "apus/impl/swift/effect"

// actionsOf returns the one or two S3 actions, such as "GetObject", that a policy must allow for an effect in a bucket.
// If there is only one, the second is empty.
func actionsOf(e effect.Effect, bucket Bucket) [2]string {
	byID := e.On.Version != ""
	if e.Action != "" {
		return [2]string{ActionName(e.Action, byID)}
	}
	switch e.Kind {
	case effect.Read, effect.Refer:
		if e.On.Part { // it may belong to the current version, or to another
			return [2]string{"GetObject", "GetObjectVersion"}
		}
		return [2]string{ActionName("GetObject", byID)}
	case effect.List:
		if e.On.Bucket == "" {
			return [2]string{"ListAllMyBuckets"}
		}
		return [2]string{"ListBucket"}
	case effect.Add:
		return [2]string{"PutObject"}
	case effect.Hide:
		return [2]string{"DeleteObject"}
	case effect.Alter:
		if bucket.Versioned { // a version is immutable for those who cannot delete it
			return [2]string{"PutObject", "DeleteObjectVersion"}
		}
		return [2]string{"PutObject"}
	case effect.Destroy:
		return destruction(e.On, bucket)
	}
	return [2]string{"PutBucketPolicy"} // an unknown effect may give others access, as a policy does
}

// destruction returns the S3 actions that are needed to remove a target for good. A part of a multipart upload may
// belong to the current version or to an older one, so it needs both delete actions in a bucket that keeps old
// versions.
func destruction(on effect.Target, bucket Bucket) [2]string {
	switch {
	case on.Key == "":
		return [2]string{"DeleteBucket"}
	case !on.Part:
		return [2]string{ActionName("DeleteObject", bucket.Versioned || on.Version != "")}
	case bucket.Versioned || bucket.Archived:
		return [2]string{"DeleteObject", "DeleteObjectVersion"}
	}
	return [2]string{"DeleteObject"}
}

// ActionName returns the name of an action on the current object or, with byID, on a version that the request names:
// "GetObjectAcl" becomes "GetObjectVersionAcl". An action without such a variant is returned unchanged.
func ActionName(action string, byID bool) string {
	if !byID {
		return action
	}
	switch action {
	case "GetObject", "GetObjectAcl", "GetObjectAttributes", "GetObjectTagging", "PutObjectAcl", "PutObjectTagging":
		return action[:len("GetObject")] + "Version" + action[len("GetObject"):]
	case "DeleteObject", "DeleteObjectTagging":
		return "DeleteObjectVersion" + action[len("DeleteObject"):]
	}
	return action
}
