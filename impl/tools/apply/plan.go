package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"apus/impl/s3/iamapi"
)

// Action is the class of a change.
type Action string

// The actions.
const (
	Create Action = "create"
	Update Action = "update"
	Remove Action = "remove"
)

// Change is one step of a plan.
type Change struct {
	Action     Action
	Kind, Name string
	// Setting is the part of the resource that changes, or empty for the resource itself.
	Setting string `json:",omitempty"`
	// Old and New are its values before and after, in one line of YAML. They are empty if it has none, or if Setting says all.
	// They never hold a secret.
	Old, New string `json:",omitempty"`

	line int
	run  step
}

// step makes a change.
type step func(context.Context) error

func (c Change) subject() string {
	return strings.TrimSuffix(c.Kind+" "+c.Name+": "+c.Setting, ": ")
}

// Title returns what the change does, without the values.
func (c Change) Title() string {
	return map[Action]string{Create: "+ ", Update: "~ ", Remove: "- "}[c.Action] + c.subject()
}

// String returns the change as a line of a plan.
func (c Change) String() string {
	return c.Title() + when(c.New != "", " = "+c.New) + when(c.Old != "", " (was "+c.Old+")")
}

// show records the values before and after the change. nil stands for none.
func (c *Change) show(before, after any) { c.Old, c.New = oneLine(before), oneLine(after) }

// phase orders changes, so that each finds what it refers to, and nothing is removed while it is in use.
// Credentials end first and begin last, so that a run that fails in between gives no new key the old rights of its user.
// A user who leaves a group or is pruned keeps its groups and policies, with their new rights, until its own phase.
type phase int

const (
	revocationPhase phase = iota
	firstPhase            // targets, policies and providers
	groupsPhase
	usersPhase
	rolesPhase
	bucketsPhase
	rulesPhase       // a bucket can be the destination of another
	credentialsPhase // keys and trust policies
	holderRemovalPhase
	groupRemovalPhase
	lastPhase // the removal of targets, policies and providers
	phases
)

// Plan holds the changes that make a store match a file.
type Plan struct {
	// Unlisted names what pruning would remove, unless the plan prunes.
	Unlisted []string

	file  string
	tasks [phases][]*task
	// preparations precede the changes, and have no effect on clients.
	preparations []Change
}

// Changes returns the changes in the order in which they begin.
func (p *Plan) Changes() []Change {
	all := []Change{}
	for _, t := range slices.Concat(p.tasks[:]...) {
		all = append(all, t.changes...)
	}
	return all
}

// Run makes the changes. After an error, some may have been made, and another plan has the rest.
func (p *Plan) Run(ctx context.Context) error {
	run := func(c Change) error {
		if err := c.run(ctx); err != nil {
			return fmt.Errorf("%s: %s: %w", position(p.file, c.line), c.subject(), err)
		}
		return nil
	}
	if err := each(p.preparations, run); err != nil {
		return fmt.Errorf("%w (apply the file again)", err)
	}
	var done atomic.Int64
	for _, tasks := range p.tasks {
		err := each(tasks, func(t *task) error {
			for _, c := range t.changes {
				if err := run(c); err != nil {
					return err
				}
				done.Add(1)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%w (%d of %d changes have been made; correct the cause, and apply the file again)", err, done.Load(), len(p.Changes()))
		}
	}
	return nil
}

// planner compares a file with a store.
type planner struct {
	*reader
	FileError
	plan Plan
	// What rules and identities can refer to, once the plan has run.
	targets  index[Target]
	policies index[Policy]
	groups   index[Group]
	// created holds the folded KIND/NAME of the new users and roles.
	created map[string]bool
}

// Plan reads the store, and returns the changes that make it match a file. With prune, they remove what the file's sections lack.
// If the store cannot match the file, the error is a [*FileError].
func (s *Store) Plan(ctx context.Context, f *File, prune bool) (*Plan, error) {
	p := &planner{reader: &reader{Store: s, ctx: ctx, want: f, prune: prune}, name: f.name, plan: Plan{file: f.name}, created: map[string]bool{}}
	for _, blank := range f.blankSections {
		if prune { // the file may be truncated
			p.add(blank.line, "the section %s has no entries; write %[1]s: {} to prune all of them, "+
				"or remove the line to keep them", blank.key)
		}
	}
	if err := p.read(); err != nil {
		return nil, err
	}
	p.targets, p.policies, p.groups = remaining(p.have.Targets, f.Targets, prune), remaining(p.have.Policies, f.Policies, prune), remaining(p.have.Groups, f.Groups, prune)
	for name, t := range indexOf(p.have.Targets) {
		if p.targets[name].value == nil && !slices.Contains(p.prunedTargets(), t.name) {
			p.targets[name] = t
		}
	}
	if err := p.planTargets(); err != nil {
		return nil, err
	}
	p.planIdentities()
	for _, name := range sortedKeys(f.Buckets) {
		p.planBucket(name, f.Buckets[name], p.have.Buckets[name])
	}
	return &p.plan, p.orNil()
}

// remaining returns the resources that exist after a plan has run.
func remaining[T any](have, want section[T], prune bool) index[T] {
	all := indexOf(want)
	for key, old := range indexOf(have) {
		if all[key].value == nil && (!prune || want == nil) {
			all[key] = old
		}
	}
	return all
}

// compare calls change for each resource in the file, with the stored one or nil. It calls remove for the others, if the plan prunes.
func compare[T any](p *planner, kind string, want, have section[T], change func(name string, want, have *T), remove func(name string, have *T)) {
	stored := indexOf(have)
	for _, name := range sortedKeys(want) {
		change(name, want[name], stored[fold(name)].value)
	}
	for _, name := range pruned(have, want) {
		if p.prune {
			remove(name, have[name])
		} else {
			p.plan.Unlisted = append(p.plan.Unlisted, kind+" "+name)
		}
	}
}

// task holds the changes of one resource in one phase, which are made in order.
type task struct {
	*planner
	kind, name string
	from       *source
	// subject holds the parameters that name the resource in IAM.
	subject []string
	changes []Change
}

func (p *planner) newTask(at phase, kind, name string, from *source, subject ...string) *task {
	t := &task{planner: p, kind: kind, name: name, from: from, subject: subject}
	p.plan.tasks[at] = append(p.plan.tasks[at], t)
	return t
}

// manages reports whether a setting must have the file's value, or its default if the file omits it.
func (t *task) manages(setting string) bool { return t.prune || t.from.has(setting) }

// step adds a change, and returns it. The first word of text is the name of the setting in the file, if it has one.
func (t *task) step(action Action, text string, run step) *Change {
	setting, _, _ := strings.Cut(text, " ")
	t.changes = append(t.changes, Change{
		Action: action, Kind: t.kind, Name: t.name, Setting: text, line: t.from.at(setting), run: run,
	})
	return &t.changes[len(t.changes)-1]
}

// call returns a function that performs an action of IAM on the resource.
func (t *task) call(action string, params ...string) step {
	return func(ctx context.Context) error {
		_, err := t.iam.Call(ctx, action, slices.Concat(t.subject, params)...)
		return err
	}
}

// sequence returns a function that calls some, until one fails.
func sequence(all ...step) step {
	return func(ctx context.Context) error {
		for _, run := range all {
			if err := run(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// actionFor returns the action that changes a setting, given whether it exists before and after.
func actionFor(before, after bool) Action {
	if !before {
		return Create
	} else if !after {
		return Remove
	}
	return Update
}

func (p *planner) planTargets() (err error) {
	if !p.managesTargets() {
		for name, t := range p.want.Targets {
			p.add(t.line, "the target %s needs a reseller administrator, and %s is not one", name, p.who.Arn)
		}
		return nil
	}
	own := maps.Clone(p.have.Targets)
	for _, name := range without(pruned(own, p.want.Targets), p.prunedTargets()) {
		delete(own, name)
	}
	compare(p, "target", p.want.Targets, own, func(name string, want, have *Target) {
		if err == nil {
			err = p.planTarget(name, want, have)
		}
	}, func(name string, have *Target) {
		if have.backlog > 0 {
			p.add(0, "the target %s cannot be pruned while it has a backlog, now of %d; wait, or add it to the file", name, have.backlog)
		}
		for _, bucket := range sortedKeys(p.have.Buckets) {
			if p.want.Buckets[bucket] == nil && p.have.Buckets[bucket].uses(name) {
				p.add(0, "the target %s cannot be pruned while the bucket %s has a rule for it; add one of the two to the file", name, bucket)
			}
		}
		t := p.newTask(lastPhase, "target", name, &have.source, "Target", name)
		t.step(Remove, "", t.call("DeleteTarget"))
	})
	return err
}

// planTarget has the store compare the target, because it does not return its secrets.
func (p *planner) planTarget(name string, want, have *Target) error {
	t := p.newTask(firstPhase, "target", name, &want.source, "Target", name)
	if have != nil && !t.manages("accounts") {
		want.Accounts = have.Accounts
	} else if len(want.Accounts) == 0 {
		want.Accounts = []string{p.who.Account}
	}
	if have != nil && !t.manages("limit") {
		want.Limit = have.Limit
	}
	if have != nil && !t.manages("rate") {
		want.Rate = have.Rate
	}
	params := []string{
		"Url", want.URL.text, "Token", want.Token.text, "Ca", want.CA.text, "Accounts", strings.Join(want.Accounts, ","), "Limit", number(want.Limit), "Rate", number(want.Rate),
	}
	var changes []string
	err := p.iam.Operate(p.ctx, &changes, "GetTargetChanges", append(params, t.subject...)...)
	omitted := slices.DeleteFunc(slices.Clone(changes), t.manages)
	switch changes = without(changes, omitted); {
	case iamapi.HasCode(err, "ValidationError"), iamapi.HasCode(err, "LimitExceeded"):
		p.addError(want.line, "target", err)
	case err != nil:
		return err
	case have == nil:
		t.step(Create, "", t.call("PutTarget", params...)).show(nil, want)
	case len(changes) > 0 && len(omitted) > 0:
		p.add(want.line, `a change of the target %s would remove its %s; give that too, or "" to remove it`, name, strings.Join(omitted, " and "))
	case len(changes) > 0:
		t.step(Update, strings.Join(changes, ", "), t.call("PutTarget", params...)).show(nil, want)
	}
	return nil
}
