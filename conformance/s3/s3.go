// Package s3 contains the conformance cases for the S3 API. They run against any S3 endpoint,
// and sign their requests with an independent implementation written from Amazon's
// documentation.
//
// A case accepts all that Amazon may do. What only apus promises is checked if [Options.Apus] is set:
// whole cases by the source apusOnly, and parts of a case by Env.apus or response.wantRefusal.
//
// To add a case, add an entry to one of the tables, as in conformance/api, and its source and
// severity to sources.go. The helpers that create buckets, objects and uploads are set-up: if they
// fail, the case is blocked. With options, they are taken to be the subject of the case.
package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"apus/conformance/scope"
	"apus/conformance/suite"
	"apus/conformance/target"
)

// Case is one table entry that tests an expected behavior of the API.
type Case struct {
	ID, Verb, Resource, Feature, Want string
	run                               func(*Env)
}

// groups returns the tables of cases.
func groups() [][]Case {
	return [][]Case{
		signatureCases(), presignedURLCases(), awsChunkedCases(), digestCases(), checksumCases(),
		precedenceCases(), emptyCases(), writeResponseCases(), routeCases(),
		exposureCases(), partExposureCases(),
		serviceCases(), bucketCases(), unsupportedCases(), aclCases(),
		objectCases(), headerCases(), rangeCases(), conditionCases(), nameCases(), copyCases(), deleteCases(),
		listCases(), pageCases(), uploadCases(), partCases(), completeCases(), uploadListCases(), uploadChecksumCases(),
		sequenceCases(), encryptionCases(), computedChecksumCases(), dateCases(), regionCases(), optionCases(), preflightCases(),
		versionCases(), versionListCases(), markerCases(), conditionalDeleteCases(), tagCases(), accessCases(), policyCases(), attributeCases(), lockCases(), lockEdgeCases(), formCases(),
		encodingCases(), versionIDCases(), errorElementCases(), orderCases(), iamCases(), droppedInputCases(),
		conditionalWriteCases(), lifecycleCases(), notificationCases(), replicationCases(), iamRuleCases(),
	}
}

// Options configure a run.
type Options struct {
	suite.Options
	// Apus adds the cases and checks that hold for apus, but have no source that binds other stores.
	Apus bool
	// Races is the number of rounds of each case with overlapping requests. If it is 0, these cases are omitted.
	Races int
	// SecondEndpoint, if not nil, is another server of the store. It gets one side of each race.
	SecondEndpoint *url.URL
	// QueueARN is a queue that notification rules may name. ReplicationRole is a role that may replicate between the
	// owner's buckets. The cases that need them are skipped if they are empty.
	QueueARN, ReplicationRole string
}

// Cases returns all cases, sorted by ID.
func Cases() []suite.Case { return Options{Apus: true, Races: 1}.Cases() }

// Cases returns the cases that Apus and Races select, sorted by ID.
func (o Options) Cases() []suite.Case { return o.casesFor(nil, 0) }

// casesFor returns the cases of a run against an endpoint whose clock is ahead of the local one
// by the given offset.
func (o Options) casesFor(own *scope.Scope, ahead time.Duration) (all []suite.Case) {
	cases := slices.Concat(groups()...)
	if o.Races > 0 {
		cases = append(cases, raceCases()...)
	}
	evidence := sources()
	for _, c := range cases {
		b := evidence[c.ID]
		if b.source == apusOnly && !o.Apus {
			continue
		}
		all = append(all, suite.Case{
			ID: c.ID, Verb: c.Verb, Resource: c.Resource, Feature: c.Feature, Want: c.Want,
			Source: b.source, Severity: b.severity,
			Judge: func(t *suite.Trial) {
				e := newEnv(t, ahead)
				e.scope, e.apus, e.options = own, o.Apus, &o
				c.run(e)
			},
		})
	}
	sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID })
	return all
}

// Run runs the cases against the endpoint at the owner's Storage URL. A user's name and key
// are its access key and secret key. The results are in the order of Cases. If the context is
// canceled, Run returns the results so far with the context's error.
func Run(ctx context.Context, t *target.Target, o Options) ([]suite.Result, error) {
	info, ahead, err := connect(ctx, t)
	if err != nil {
		return nil, err
	}
	if o.SecondEndpoint != nil {
		second := *t
		second.Owner.Storage = o.SecondEndpoint
		if _, _, err := connect(ctx, &second); err != nil {
			return nil, fmt.Errorf("--endpoint2 is %q: %w", o.SecondEndpoint, err)
		}
	}
	own := scope.New(o.Name)
	o.Name = own.Name()
	return suite.Run(ctx, own.S3(t), info, o.casesFor(own, ahead), o.Options)
}

// connect verifies the credentials, and returns GET /info and the offset of the endpoint's
// clock.
func connect(ctx context.Context, t *target.Target) (map[string]any, time.Duration, error) {
	info, header, err := suite.ReadInfo(ctx, t)
	if err != nil && !errors.Is(err, suite.ErrNoInfo) { // only Swift has /info
		return nil, 0, err
	}
	date, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		return nil, 0, fmt.Errorf("GET /info at %s: invalid Date header %q; signing requests requires the endpoint's time", t.Root(), header.Get("Date"))
	}
	ahead := time.Until(date)
	probe := suite.Case{ID: "access", Judge: func(trial *suite.Trial) {
		e := newEnv(trial, ahead)
		e.checkUser(&t.Owner, "--endpoint, --user, --key and --region")
		e.checkUser(&t.Stranger, "--user2 and --key2")
		e.checkUser(&t.Guest, "--user3 and --key3")
	}}
	if r := probe.Run(ctx, t, info, "probe"); r.Verdict != suite.Passed {
		firstLine, _, _ := strings.Cut(r.Message, "\n")
		return nil, 0, errors.New(firstLine)
	}
	return info, ahead, nil
}

// checkUser fails unless the store knows a user's key, if the user is given. Only the owner must have the right to list buckets.
func (e *Env) checkUser(u *target.User, flags string) {
	isOwner := u == &e.Target.Owner
	if !isOwner && !u.Known() {
		return
	}
	resp := e.do("GET", "", as(u))
	if resp.code == http.StatusOK {
		return
	}
	code := resp.errorCode()
	if isOwner || code == "SignatureDoesNotMatch" || code == "InvalidAccessKeyId" {
		e.Failf("listing the buckets of %q at %s: the response is %d %.60q; check %s", u.Name, e.Target.Root(), resp.code, code, flags)
	}
}

func newEnv(t *suite.Trial, ahead time.Duration) *Env {
	e := &Env{Trial: t, user: &t.Target.Owner, clockOffset: ahead, serial: new(int), last: new(atomic.Pointer[response])}
	t.InOutage = func() bool {
		last := e.last.Load()
		return last != nil && last.isOutage()
	}
	return e
}
