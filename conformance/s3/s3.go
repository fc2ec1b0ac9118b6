// Package s3 contains the conformance cases for the S3 API. They run against any S3 endpoint,
// and sign their requests with an independent implementation written from Amazon's
// documentation.
//
// A case is skipped if the endpoint reports that it lacks the feature, either in the s3api
// section of Swift's GET /info or with a NotImplemented error.
//
// To add a case, add an entry to one of the tables, as in conformance/api. Take the expected
// behaviour from Amazon's documentation and from Swift's s3api middleware.
package s3

import (
	"context"
	"fmt"
	"net/http"
	"sort"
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
	}
}

// Cases returns all cases, sorted by ID.
func Cases() []suite.Case { return casesFor(nil, 0) }

// casesFor returns the cases of a run against an endpoint whose clock is ahead of the local one
// by the given offset.
func casesFor(own *scope.Scope, ahead time.Duration) (all []suite.Case) {
	for _, group := range groups() {
		for _, c := range group {
			all = append(all, suite.Case{ID: c.ID, Verb: c.Verb, Resource: c.Resource, Feature: c.Feature, Want: c.Want, Judge: func(t *suite.Trial) {
				e := newEnv(t, ahead)
				e.scope = own
				c.run(e)
			}})
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID })
	return all
}

// Run runs the cases against the endpoint at the owner's Storage URL. A user's name and key
// are its access key and secret key. The results are in the order of Cases. If the context is
// canceled, Run returns the results so far with the context's error.
func Run(ctx context.Context, t *target.Target, o suite.Options) ([]suite.Result, error) {
	info, ahead, err := connect(ctx, t)
	if err != nil {
		return nil, err
	}
	own := scope.New(o.Name)
	o.Name = own.Name()
	return suite.Run(ctx, own.S3(t), info, casesFor(own, ahead), o)
}

// connect verifies the credentials, and returns GET /info and the offset of the endpoint's
// clock.
func connect(ctx context.Context, t *target.Target) (map[string]any, time.Duration, error) {
	info, header, err := suite.ReadInfo(ctx, t)
	if err != nil {
		return nil, 0, err
	}
	date, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		return nil, 0, fmt.Errorf("GET /info at %s: invalid Date header %q; signing requests requires the endpoint's time", t.Root(), header.Get("Date"))
	}
	ahead := time.Until(date)
	probe := suite.Case{ID: "access", Judge: func(t *suite.Trial) {
		newEnv(t, ahead).do("GET", "").status(http.StatusOK)
	}}
	if r := probe.Run(ctx, t, info, "probe"); r.Verdict != suite.Passed {
		return nil, 0, fmt.Errorf("listing the buckets of %q at %s: %s; check the options for endpoint, user, key and region", t.Owner.Name, t.Root(), r.Message)
	}
	return info, ahead, nil
}

func newEnv(t *suite.Trial, ahead time.Duration) *Env {
	return &Env{Trial: t, user: &t.Target.Owner, clockOffset: ahead, serial: new(int)}
}
