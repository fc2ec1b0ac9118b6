package general

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	ref "apus/sim/reference"
)

// feature is a group of operations. Each bucket uses a few features, so that they meet.
type feature struct {
	name string
	// setUp returns the operations that follow the creation of the bucket. It may be nil.
	setUp func(*generator) []ref.Op
	// draw returns an operation, or one without a kind if none makes sense now.
	draw func(*generator) ref.Op
	// prepare returns the next operation on the way to a state that suits draw, or one without a kind.
	// A greater depth, from 1 to 3, asks for a richer state. It may be nil.
	prepare func(g *generator, depth int) ref.Op
	// weight is how often the feature is that of an episode. 0 counts as 1.
	weight int
	// modify changes the operations of all features. It may be nil.
	modify func(*generator, *ref.Op)
	// excludes names the features whose combination with this one is not modelled.
	excludes []string
}

// Names of the features that others refer to.
const (
	versioning   = "versioning"
	suspension   = "suspension"
	objectLock   = "lock"
	swiftAPI     = "swift"
	largeObjects = "large"
	symlinks     = "symlinks"
	listings     = "listings"
	expiry       = "expiry"
	multipart    = "multipart"
	lifecycle    = "lifecycle"
	archive      = "archive"
	mirror       = "mirror"
	users        = "users"
	conditions   = "conditions"
	grants       = "grants"

	bucketOperations = "buckets"
)

// allFeatures returns the features in the order in which they are set up and modify operations.
// Every bucket has the first one.
func allFeatures() []*feature {
	return []*feature{
		{name: "objects", prepare: (*generator).prepareObject, draw: (*generator).basic},
		{name: versioning, weight: 4, setUp: (*generator).enableVersioning, prepare: (*generator).prepareVersions, draw: (*generator).onVersion},
		{
			name: suspension, weight: 4, setUp: (*generator).enableVersioning, prepare: (*generator).prepareSuspension, draw: (*generator).switchVersioning,
			excludes: []string{largeObjects, symlinks},
		},
		{
			name: objectLock, weight: 4, setUp: (*generator).enableLock, prepare: (*generator).prepareLock, draw: (*generator).lock, modify: (*generator).addLock,
			excludes: []string{largeObjects, symlinks},
		},
		{name: multipart, weight: 4, prepare: (*generator).prepareUpload, draw: (*generator).multipart},
		{name: "copies", prepare: (*generator).prepareObject, draw: (*generator).copy},
		{name: "tags", prepare: (*generator).prepareObject, draw: (*generator).tags, modify: (*generator).addTags, excludes: []string{symlinks}},
		{name: listings, draw: (*generator).list},
		{name: bucketOperations, weight: 3, prepare: (*generator).prepareEmpty, draw: (*generator).onBucket, excludes: []string{swiftAPI, largeObjects, symlinks, expiry}},
		{name: lifecycle, setUp: (*generator).enableLifecycle, draw: (*generator).setLifecycle, excludes: []string{largeObjects, symlinks, expiry}},
		{name: largeObjects, weight: 3, prepare: (*generator).prepareSegments, draw: (*generator).largeObject, modify: (*generator).keepSegments},
		{name: symlinks, weight: 2, prepare: (*generator).prepareLink, draw: (*generator).symlink},
		{name: expiry, weight: 2, prepare: (*generator).prepareObject, draw: (*generator).expiring, excludes: []string{versioning, suspension, objectLock}},
		{name: archive, weight: 4, setUp: (*generator).enableArchive, prepare: (*generator).prepareArchive, draw: (*generator).onArchive, modify: (*generator).useSwift, excludes: []string{
			versioning, suspension, objectLock, multipart, "tags", bucketOperations, lifecycle, largeObjects, symlinks, expiry, conditions, users,
		}},
		{name: mirror, setUp: (*generator).enableMirror, draw: (*generator).onlyInSwift, excludes: []string{
			versioning, suspension, objectLock, multipart, bucketOperations, lifecycle, largeObjects, symlinks, expiry, users, archive,
		}},
		{name: swiftAPI, setUp: (*generator).fillMetadata, prepare: (*generator).prepareObject, draw: (*generator).onlyInSwift, modify: (*generator).useSwift},
		{name: grants, weight: 4, prepare: (*generator).prepareObject, draw: (*generator).onGrants, modify: (*generator).addGrants},
		{name: conditions, prepare: (*generator).prepareObject, draw: (*generator).basic, modify: (*generator).addCondition},
		{name: users, weight: 2, setUp: (*generator).grantSomething, prepare: (*generator).prepareGrant, draw: (*generator).access, modify: (*generator).changeUser},
	}
}

// parseFeatures returns the features with the given comma-separated names.
func parseFeatures(list string) ([]*feature, error) {
	all, wanted := allFeatures(), strings.Split(list, ",")
	var names []string
	for _, f := range all {
		names = append(names, f.name)
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the option %s has %q; use some of %s", FeaturesOption, name, strings.Join(names, ", "))
		}
	}
	chosen := slices.DeleteFunc(all, func(f *feature) bool { return f.name != names[0] && !slices.Contains(wanted, f.name) })
	for _, f := range chosen {
		if i := slices.IndexFunc(f.excludes, func(name string) bool { return slices.Contains(wanted, name) }); i >= 0 {
			return nil, fmt.Errorf("the option %s has %s and %s, which the model does not combine; remove one", FeaturesOption, f.name, f.excludes[i])
		}
	}
	return chosen, nil
}

func hasFeature(features []*feature, name string) bool {
	return slices.ContainsFunc(features, func(f *feature) bool { return f.name == name })
}

func featureNames(features []*feature) string {
	var names []string
	for _, f := range features {
		names = append(names, f.name)
	}
	return strings.Join(names, ",")
}

// drawFeatures returns a few features besides the first. Those that have many interactions are more
// likely, and so are the favoured ones.
func drawFeatures(rng *rand.Rand, favoured ...string) []*feature {
	all := slices.DeleteFunc(allFeatures(), func(f *feature) bool { return f.name == grants }) // see withGrants
	wanted := []string{pick(rng, append(favoured, pick(rng, all...).name)...)}
	if rng.IntN(16) == 0 { // it excludes most others, and so is seldom added to them
		wanted[0] = archive
	}
	if wanted[0] == expiry && rng.IntN(3) == 0 { // copies and parts must not expire with their source
		wanted = append(wanted, multipart)
	}
	if wanted[0] == lifecycle { // most rules are about versions and uploads
		wanted = append(wanted, pick(rng, versioning, versioning, suspension, multipart))
	}
	if wanted[0] == users && rng.IntN(2) == 0 { // parts have a container with an ACL of its own
		wanted = append(wanted, multipart)
	}
	for range rng.IntN(3) {
		wanted = append(wanted, pick(rng, pick(rng, all...).name, pick(rng, versioning, multipart, objectLock, largeObjects)))
	}
	for _, name := range []string{swiftAPI, swiftAPI, users, conditions, "copies", "tags", expiry} { // they vary the operations of the others
		if rng.IntN(4) == 0 || name == swiftAPI && wanted[0] == expiry {
			wanted = append(wanted, name)
		}
	}
	var names []string
	var chosen []*feature
	for _, name := range wanted {
		if features, err := parseFeatures(strings.Join(append(names, name), ",")); err == nil {
			names, chosen = append(names, name), features
		}
	}
	return chosen
}

// withGrants adds the features that suit a cluster with the option s3_acl.
func withGrants(rng *rand.Rand, features []*feature) []*feature {
	for _, name := range []string{grants, pick(rng, grants, users)} {
		if more, err := parseFeatures(featureNames(features) + "," + name); err == nil {
			features = more
		}
	}
	return features
}
