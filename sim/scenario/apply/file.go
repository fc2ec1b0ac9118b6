package apply

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// The names that files can have. The users and the group are holders of rights.
var (
	users   = []string{"ann", "bob"}
	buckets = []string{"photos", "logs"}
)

const group, policy, role = "staff", "readers", "auditor"

func keysOf(user string) []string { return []string{"first-key-of-" + user, "second-key-of-" + user} }

func secretOf(key string) string { return "secret-of-the-" + key }

// fact is something that a file says about a subject.
type fact struct {
	subject string
	verb    verb
	object  string // a bucket, if the verb needs one
}

type verb int

const (
	exists      verb = iota // a user, a key or the role
	isEnabled               // a user, a key, or the versioning of a bucket
	isMember                // a user, of the group
	hasPolicy               // a user or the group has the managed policy
	mayRead                 // a user, the group or the managed policy allows reading a bucket
	isPublic                // a bucket
	hasSettings             // a bucket has tags, lifecycle rules and a quota
)

// file is the meaning of a file for "apus apply".
type file struct {
	facts  map[fact]bool
	number int // the settings of its buckets contain it
}

func (f file) says(subject string, v verb) bool { return f.facts[fact{subject, v, ""}] }

// allFacts returns the facts that a file can have.
func allFacts() []fact {
	all := []fact{{group, hasPolicy, ""}, {role, exists, ""}}
	for _, user := range users {
		all = append(all, fact{user, isMember, ""}, fact{user, hasPolicy, ""})
		for _, subject := range append(keysOf(user), user) {
			all = append(all, fact{subject, exists, ""}, fact{subject, isEnabled, ""})
		}
	}
	for _, bucket := range buckets {
		all = append(all, fact{bucket, isEnabled, ""}, fact{bucket, isPublic, ""}, fact{bucket, hasSettings, ""})
		for _, subject := range append([]string{group, policy}, users...) {
			all = append(all, fact{subject, mayRead, bucket})
		}
	}
	return all
}

// drawFile returns a file that keeps about half of the decisions of the last one, which may be the zero value.
func drawFile(rng *rand.Rand, last file) file {
	f := file{facts: map[fact]bool{}, number: last.number + 1}
	maps.Copy(f.facts, last.facts)
	for _, fact := range allFacts() {
		if last.facts == nil || rng.IntN(2) == 0 {
			f.facts[fact] = rng.Float64() < fact.chance()
		}
	}
	for _, user := range users {
		for _, subject := range append([]string{user}, keysOf(user)...) {
			if !f.says(user, exists) || !f.says(subject, exists) { // the file then says nothing about it
				maps.DeleteFunc(f.facts, func(other fact, _ bool) bool { return other.subject == subject })
			}
		}
	}
	return f
}

// chance returns how often a file has the fact. Most users work and few rights overlap,
// so that one fact often decides about a request.
func (f fact) chance() float64 {
	switch {
	case slices.Contains(users, f.subject) && (f.verb == exists || f.verb == isEnabled):
		return 0.9
	case f.verb == isPublic:
		return 0.15
	case f.verb == hasPolicy, f.verb == mayRead && f.subject != group:
		return 0.3
	}
	return 0.6
}

// mixtures returns the facts that all of some files have, and those that any has. If only the second of two files enables
// a client, the facts about its user are those of that file.
func mixtures(files []file, c client) (least, most file) {
	isNew := len(files) == 2 && !files[0].enables(c) && files[1].enables(c)
	least.facts, most.facts = map[fact]bool{}, map[fact]bool{}
	for _, fact := range allFacts() {
		least.facts[fact] = !slices.ContainsFunc(files, func(f file) bool { return !f.facts[fact] })
		most.facts[fact] = slices.ContainsFunc(files, func(f file) bool { return f.facts[fact] })
		if isNew && fact.subject == c.user {
			most.facts[fact] = files[1].facts[fact]
		}
	}
	return least, most
}

func (f file) enables(c client) bool { return f.says(c.user, isEnabled) && f.says(c.key, isEnabled) }

// allows reports whether a client may list a bucket.
func (f file) allows(c client, bucket string) bool {
	if c.user == "" {
		return f.says(bucket, isPublic)
	}
	if !f.enables(c) {
		return false
	}
	hasRight := func(holder string) bool {
		return f.facts[fact{holder, mayRead, bucket}] || f.says(holder, hasPolicy) && f.facts[fact{policy, mayRead, bucket}]
	}
	return f.says(bucket, isPublic) || hasRight(c.user) || f.says(c.user, isMember) && hasRight(group)
}

// mapping is a mapping of YAML.
type mapping = map[string]any

// text returns the file in JSON, which is YAML too.
func (f file) text() string {
	resources, bucketSection, userSection, roleSection := []string{"arn:aws:s3:::none"}, mapping{}, mapping{}, mapping{}
	for _, name := range buckets {
		bucketSection[name] = f.bucket(name)
		if f.facts[fact{policy, mayRead, name}] {
			resources = append(resources, "arn:aws:s3:::"+name)
		}
	}
	for _, name := range users {
		if f.says(name, exists) {
			userSection[name] = f.user(name)
		}
	}
	if f.says(role, exists) {
		trusted := mapping{"AWS": "arn:aws:iam::" + account + ":user/" + users[0]}
		roleSection[role] = mapping{"policies": []string{policy}, "trust": allowing("sts:AssumeRole", "Principal", trusted)}
	}
	text, _ := json.Marshal(mapping{ // it has only maps, slices and scalars
		"policies": mapping{policy: mapping{"document": allowing("s3:ListBucket", "Resource", resources)}},
		"groups":   mapping{group: f.holder(group)}, "users": userSection, "roles": roleSection, "buckets": bucketSection,
	})
	return string(text)
}

// allowing returns a policy that allows an action. element is Resource or Principal.
func allowing(action, element string, value any) mapping {
	return mapping{"Version": "2012-10-17", "Statement": mapping{"Effect": "Allow", "Action": action, element: value}}
}

func (f file) holder(name string) mapping {
	rights := mapping{}
	for _, bucket := range buckets {
		if f.facts[fact{name, mayRead, bucket}] {
			rights[bucket] = "read-only"
		}
	}
	holder := mapping{"buckets": rights}
	if f.says(name, hasPolicy) {
		holder["policies"] = []string{policy}
	}
	return holder
}

func (f file) user(name string) mapping {
	keys := mapping{}
	for _, key := range keysOf(name) {
		if f.says(key, exists) {
			keys[key] = mapping{"secret": mapping{"env": key}, "disabled": !f.says(key, isEnabled)}
		}
	}
	user := f.holder(name)
	user["keys"], user["disabled"] = keys, !f.says(name, isEnabled)
	if f.says(name, isMember) {
		user["groups"] = []string{group}
	}
	return user
}

func (f file) bucket(name string) mapping {
	bucket := mapping{"versioning": "suspended"}
	if f.says(name, isEnabled) {
		bucket["versioning"] = "enabled"
	}
	if f.says(name, isPublic) {
		bucket["anonymous"] = "download"
	}
	if f.says(name, hasSettings) {
		bucket["tags"] = mapping{"file": f.label()}
		bucket["lifecycle"] = []mapping{{"id": f.label(), "prefix": "tmp/", "expireDays": f.number}}
		bucket["quota"] = f.number << 20
	}
	return bucket
}

func (f file) label() string { return fmt.Sprintf("file-%04d", f.number) }
