package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"apus/ci/openstack"
	"apus/sim/keystone"
)

// keystoneUsers returns the six users of the tests, in order. They are those of users, plus an
// account owner in another domain.
func keystoneUsers() [6]keystone.User {
	operator := []string{"swiftoperator"}
	return [...]keystone.User{
		{Name: "tester", Project: "test", Roles: operator},
		{Name: "tester2", Project: "test2", Roles: operator},
		{Name: "tester3", Project: "test", Roles: []string{"member"}},
		{Name: "tester4", Project: "test4", Domain: "test-domain", Roles: operator},
		{Name: "tester5", Project: "test5", Roles: []string{"service"}},
		{Name: "tester6", Project: "test6", Roles: []string{"ResellerAdmin"}},
	}
}

// setupError carries a failure of openstack.Admin to startKeystoneCluster.
type setupError struct{ error }

// panicker is an openstack.Failer.
type panicker struct{}

func (panicker) Helper()                           {}
func (panicker) Fatalf(format string, args ...any) { panic(setupError{fmt.Errorf(format, args...)}) }

// startKeystoneCluster starts Keystone and a cluster that uses it, and returns the contents of
// test.conf. The caller must call stop, also after an error.
func startKeystoneCluster(ctx context.Context, o options) (conf string, stop func(), err error) {
	stop = func() {}
	defer func() {
		if failure := recover(); failure != nil {
			err = failure.(setupError) // any other panic continues
		}
	}()
	k, err := openstack.StartKeystone()
	if err != nil {
		return "", stop, err
	}
	stop = k.Stop
	admin := k.Administer(panicker{})
	cluster := openstack.SwiftOptions{Flags: strings.Fields(o.aioOptions), Options: map[string]string{
		// TestRBAC sends tokens of ordinary users as service tokens, and expects the default of keystonemiddleware before 13.0.
		"authtoken": "service_token_roles_required = false",
	}}
	cluster.Replace = map[string]string{"default_checksum = true\n": ""} // the schemas of Swift's tests lack CRC64NVME
	swift, err := admin.StartSwift(o.keystone, cluster)
	if err != nil {
		return "", stop, err
	}
	stop = func() { swift.Stop(); k.Stop() }
	admin.AddEndpoint("object-store", keystone.Region, swift.URL+"/v1/AUTH_%(project_id)s")

	var b strings.Builder
	fmt.Fprintf(&b, "[func_test]\nauth_version = 3\nauth_uri = %s\n%s", k.URL(), commonOptions)
	users := keystoneUsers()
	for i := range users {
		u, suffix := admin.AddUser(users[i]), optionSuffix(i)
		fmt.Fprintf(&b, "account%[1]s = %[2]s\nusername%[1]s = %[3]s\npassword%[1]s = %[4]s\ndomain%[1]s = %[5]s\n", suffix, u.Project, u.Name, u.Password, u.Domain)
		if users[i] = u; i < 2 { // see tempauthConf
			token := http.Header{"X-Auth-Token": {admin.IssueToken(u, time.Hour)}}
			if _, err := do(ctx, http.MethodPost, swift.URL+"/v1/AUTH_"+u.ProjectID, token); err != nil {
				return "", stop, err
			}
		}
	}
	secondOwner := admin.AddUser(keystone.User{Name: "tester7", Project: users[0].Project, Roles: users[0].Roles})
	var keys [3]s3Key
	for i, u := range []keystone.User{users[0], secondOwner, users[2]} {
		keys[i].access, keys[i].secret = admin.AddEC2Credential(u)
	}
	// As in Swift's own runs with Keystone, s3_acl is off: with it, the tests expect access keys as owner IDs.
	return b.String() + s3Options(swift.URL, keys, false) + unitOptions, stop, nil
}
