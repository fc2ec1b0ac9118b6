package s3api

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"

	"apus/impl/s3/document"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
)

// This file parses the XML of a replication configuration.

const (
	maxRuleID = 255
	// maxDestinations limits the destinations of a bucket, because every write queues a row for each of them.
	maxDestinations = 10
)

// parseReplication parses a replication configuration. Its rules have only the ARNs of their destinations;
// replicationHandler.resolve fills in the rest.
func parseReplication(text []byte) (*replication.Config, error) {
	doc, err := document.Parse(text, "ReplicationConfiguration")
	switch {
	case err != nil:
		return nil, err
	case doc.All("Rule") == nil:
		return nil, s3err.MalformedXML.New()
	case len(doc.All("Rule")) > maxRules:
		return nil, s3err.InvalidArgument.WithMessage("The configuration has %d rules, and the limit is %d.", len(doc.All("Rule")), maxRules)
	}
	c := &replication.Config{Role: doc.TrimmedValue("Role")}
	for _, e := range doc.All("Rule") {
		r, err := parseReplicationRule(e)
		switch {
		case err != nil:
			return nil, err
		case len(r.ID) > maxRuleID || max(len(r.Prefix), len(r.ARN), len(c.Role)) > maxRuleField:
			return nil, s3err.InvalidArgument.WithMessage("The ID of a rule can have %d bytes, and its prefix and each ARN %d.", maxRuleID, maxRuleField)
		case r.Markers && r.Tags != "":
			return nil, s3err.InvalidRequest.WithMessage("The rule %q cannot replicate delete markers, because it has a tag filter and they have no tags.", r.ID)
		case slices.ContainsFunc(c.Rules, func(earlier replication.Rule) bool { return earlier.ID == r.ID }):
			return nil, s3err.Argument("ID", r.ID, "Each rule needs an ID of its own.")
		}
		c.Rules = append(c.Rules, r)
	}
	return c, nil
}

// parseReplicationRule parses a Rule element in either of Amazon's schemas: the current one with a Filter, or the legacy
// one with a Prefix. It returns NotImplemented if the rule enables a feature that apus lacks.
func parseReplicationRule(e *document.Element) (r replication.Rule, err error) {
	to, filter := e.Child("Destination"), e.Child("Filter")
	hasTwoFilters := filter != nil && e.All("Prefix") != nil
	if to == nil || to.Child("Bucket") == nil || hasTwoFilters {
		return r, s3err.MalformedXML.New()
	}
	// isOn reports whether the Status in e is Enabled, or returns def if e is absent. An invalid Status sets err, which is
	// checked at the end.
	isOn := func(e *document.Element, def bool) bool {
		if e == nil {
			return def
		} else if status := e.TrimmedValue("Status"); status != "Enabled" && status != "Disabled" {
			err = s3err.MalformedXML.New()
		}
		return e.TrimmedValue("Status") == "Enabled"
	}
	r.ID, r.ARN, r.Legacy = cmp.Or(e.TrimmedValue("ID"), rand.Text()), to.TrimmedValue("Bucket"), filter == nil
	r.Disabled, r.Existing = !isOn(e, false), isOn(e.Child("ExistingObjectReplication"), false)
	r.Markers = isOn(e.Child("DeleteMarkerReplication"), r.Legacy) // as at Amazon
	if criteria := e.Child("SourceSelectionCriteria"); criteria != nil {
		r.Modifications = isOn(criteria.Child("ReplicaModifications"), false)
		if isOn(criteria.Child("SseKmsEncryptedObjects"), false) {
			return r, s3err.NotImplemented.WithMessage("No object is encrypted with KMS; remove SseKmsEncryptedObjects from the rule %q.", r.ID)
		}
	}
	if r.Legacy = r.Legacy && r.Markers; isOn(e.Child("DeleteReplication"), false) { // MinIO's
		return r, s3err.NotImplemented.WithMessage("The deletion of a version is never replicated; disable DeleteReplication in the rule %q.", r.ID)
	}
	for _, child := range to.Children {
		isDefault := child.Name == "StorageClass" && slices.Contains([]string{"", standardClass}, strings.TrimSpace(child.Text))
		if child.Name != "Bucket" && !isDefault && child.TrimmedValue("Status") != "Disabled" {
			return r, s3err.NotImplemented.WithMessage("The Destination of the rule %q has %.64s, which is not supported; give it only a Bucket.", r.ID, child.Name)
		}
	}
	priority, badPriority := strconv.ParseInt(cmp.Or(e.TrimmedValue("Priority"), "0"), 10, 32)
	if r.Priority = int(priority); err != nil || badPriority != nil || priority < 0 {
		return r, s3err.MalformedXML.New()
	} else if filter == nil {
		r.Prefix, _ = e.Value("Prefix")
		return r, nil
	}
	return r, parseReplicationFilter(filter, &r)
}

// parseReplicationFilter sets the prefix and the tags of r from a Filter element, where they can be children of the Filter
// or of an And. It ignores empty Prefix, Tag and And elements, which MinIO's clients send beside the real condition.
func parseReplicationFilter(filter *document.Element, r *replication.Rule) error {
	parents := append(filter.All("And"), filter)
	var elements []*document.Element
	for _, e := range parents {
		prefix, _ := e.Value("Prefix")
		if prefix != "" && r.Prefix != "" {
			return s3err.MalformedXML.New()
		}
		r.Prefix = cmp.Or(prefix, r.Prefix)
		elements = append(elements, slices.DeleteFunc(e.All("Tag"), func(tag *document.Element) bool { return len(tag.Children) == 0 })...)
	}
	list, err := tags.Read(elements, tags.MaxPerObject)
	r.Tags = list.Encode()
	return err
}

// destinationOf returns the target and the bucket that a rule's destination ARN names, or false. There are two forms:
//
//   - arn:aws:s3:::BUCKET, where the configuration's role is arn:aws:iam::ACCOUNT:role/TARGET
//   - arn:minio:replication::TARGET:BUCKET
func destinationOf(role, arn string) (target, bucket string, ok bool) {
	parts, roleParts := strings.Split(arn, ":"), strings.Split(role, ":")
	switch {
	case len(parts) != 6 || parts[0] != "arn" || parts[5] == "" || strings.Contains(parts[5], "/"):
	case parts[1] == "minio" && parts[2] == "replication":
		return parts[4], parts[5], true
	case parts[2] == "s3" && len(roleParts) == 6 && strings.HasPrefix(roleParts[5], "role/"):
		return role[strings.LastIndexByte(role, '/')+1:], parts[5], true
	}
	return "", "", false
}
