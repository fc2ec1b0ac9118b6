package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/config"
)

var now = time.Unix(1_800_000_000, 0)

func applicant(i int, disks ...string) Applicant {
	a := Applicant{Node: Node{Name: fmt.Sprint("s", i), IP: fmt.Sprint("10.0.0.", i), ID: uint64(i), Key: keyOf(i), AgentKey: keyOf(100 + i), Region: -1, Zone: -1}}
	for _, d := range disks {
		a.Volumes = append(a.Volumes, Volume{Path: d, Size: 100 << 30})
	}
	return a
}

func keyOf(i int) string { return fmt.Sprintf("%064d", i) }

func threeMachines(t testing.TB) *Spec {
	s, err := NewSpec(6, 3, "secret", now)
	require.NoError(t, err)
	for i := 1; i <= 3; i++ {
		require.NoError(t, s.Join(applicant(i, "/srv/node/a", "/srv/node/b")))
	}
	require.NoError(t, s.Validate())
	return &s
}

func TestJoin(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*Applicant)
		want string
	}{
		"new":                             {func(*Applicant) {}, ""},
		"without disks":                   {func(a *Applicant) { a.Volumes = nil }, ""},
		"name taken":                      {func(a *Applicant) { a.Node.Name = "s1" }, "already has a machine called s1"},
		"address taken":                   {func(a *Applicant) { a.Node.IP = "10.0.0.1" }, "is that of s1"},
		"disk with data":                  {func(a *Applicant) { a.Volumes[0].HasData = true }, "holds data"},
		"two roots":                       {func(a *Applicant) { a.Volumes[1].Path = "/mnt/b" }, "is not in /srv/node"},
		"disk twice":                      {func(a *Applicant) { a.Volumes[1] = a.Volumes[0] }, "named twice"},
		"newline in a name":               {func(a *Applicant) { a.Node.Name = "a\nb" }, "is not valid"},
		"newline in a path":               {func(a *Applicant) { a.Volumes = []Volume{{Path: "/x\ny/a"}} }, "cannot be used"},
		"reinstalled":                     {func(a *Applicant) { a.Node.Name, a.Node.IP, a.Volumes[0].HasData = "s1", "10.0.0.1", true }, ""},
		"renamed, with its data":          {func(a *Applicant) { a.Node.Name, a.Node.IP, a.Volumes[0].HasData = "new", "10.0.0.1", true }, ""},
		"renamed, without its data":       {func(a *Applicant) { a.Node.IP = "10.0.0.1" }, "add --name s1"},
		"renamed to a name that is taken": {func(a *Applicant) { a.Node.Name, a.Node.IP, a.Volumes[0].HasData = "s2", "10.0.0.1", true }, "called s2, at 10.0.0.2"},
		"at a new address":                {func(a *Applicant) { a.Node.Name, a.Volumes[0].HasData = "s1", true }, ""},
		"reinstalled with a foreign disk": {func(a *Applicant) {
			a.Node.Name, a.Node.IP, a.Volumes[0] = "s1", "10.0.0.1", Volume{Path: "/srv/node/c", HasData: true}
		}, "holds data"},
	} {
		s, a := &Document{Format: Format, Spec: *threeMachines(t)}, applicant(4, "/srv/node/a", "/srv/node/b")
		c.edit(&a)
		err := s.Join(a)
		if err == nil {
			err = s.Spec.Validate()
		}
		if c.want != "" {
			assert.ErrorContains(t, err, c.want, name)
		} else if assert.NoError(t, err, name) {
			assert.Equal(t, keyOf(4), s.Member(4).Key, name)
			assert.Equal(t, strings.Contains(s.Members(), keyOf(1)), s.Member(4).Name == "s4", "%s: only a machine that was replaced is locked out", name)
		}
	}
}

func TestDefaultsOfAMachine(t *testing.T) {
	n := threeMachines(t).Nodes[2]
	assert.Equal(t, 3, n.Zone)
	assert.Equal(t, map[string]float64{"account": 100, "container": 100, "object": 100}, n.Disks[0].Weights)
}

func TestFailedIsFinal(t *testing.T) {
	s := threeMachines(t)
	set := func(what string, to State) error {
		sel, err := s.Select(what)
		require.NoError(t, err)
		return sel.SetState(to)
	}
	require.NoError(t, set("s1:/srv/node/a", Failed))
	require.ErrorContains(t, set("10.0.0.1:a", Active), "marked as failed")
	require.NoError(t, set("s1", Draining))
	require.NoError(t, set("s1", Active))
	require.Equal(t, []State{Failed, Active}, []State{s.Nodes[0].Disks[0].State, s.Nodes[0].Disks[1].State})

	require.NoError(t, set("s2", Failed))
	require.NotContains(t, s.Members(), keyOf(2))
	require.ErrorContains(t, s.Join(applicant(2)), "marked as failed")
}

func TestLockOut(t *testing.T) {
	s := &Document{Spec: *threeMachines(t)}
	token, err := s.Invite(&s.Nodes[0], now.Add(time.Hour))
	require.NoError(t, err)
	s.LockOut(&s.Nodes[1])
	require.NotContains(t, s.Members(), keyOf(2))
	require.Error(t, s.Admit(token.Secret[:], now), "the machine may have a token")

	again := applicant(4, "/srv/node/a", "/srv/node/b")
	again.Node.Name, again.Node.IP, again.Volumes[0].HasData = "s2", "10.0.0.2", true
	require.NoError(t, s.Join(again))
	require.Len(t, s.Member(4).Disks, 2)
}

func TestTLSHasAMembersFile(t *testing.T) {
	s := threeMachines(t)
	s.Files[SwiftConf] = parseINI(s.Files[SwiftConf]).without("node-tls").String() // as in an adopted cluster
	require.NoError(t, s.Set(SwiftConf, "node-tls", "mode", "accept"))
	require.Contains(t, s.Files[SwiftConf], "members_file = tls/members")
}

func TestRender(t *testing.T) {
	s := threeMachines(t)
	require.NoError(t, s.Join(applicant(4)))
	s.Nodes[1].Root = "/srv/my disks"
	first, second, proxy := s.Render(&s.Nodes[0], DefaultDir), s.Render(&s.Nodes[1], "/other"), s.Render(&s.Nodes[3], DefaultDir)
	assert.Contains(t, first["object-server.conf"], "[object-expirer]")
	assert.NotContains(t, second["object-server.conf"], "[object-expirer]")
	assert.NotContains(t, second, reconcilerConf)
	assert.NotContains(t, proxy, "object-server.conf")
	assert.Equal(t, first[SwiftConf], second[SwiftConf])

	f, err := config.Parse(second["object-server.conf"], "object-server.conf")
	require.NoError(t, err)
	for key, want := range map[string]string{"bind_ip": "10.0.0.2", "devices": "/srv/my disks", "mount_check": "true", "swift_dir": "/other"} {
		assert.Equal(t, want, f.Section("object-replicator").String(key, ""), key)
	}

	require.NoError(t, Selection{Node: &s.Nodes[0]}.SetState(Failed))
	assert.Contains(t, s.Render(&s.Nodes[1], DefaultDir), reconcilerConf, "another machine takes over")
}

func TestSet(t *testing.T) {
	for _, c := range []struct{ file, section, key, value, refusal string }{
		{proxyConf, "DEFAULT", "bind_port", "443", ""},
		{proxyConf, "filter:new", "use", "egg:swift#staticweb", ""},
		{SwiftConf, "node-tls", "mode", "connect", ""},
		{SwiftConf, "storage-policy:0", "aliases", "gold", ""},
		{SwiftConf, "node-tls", "mode", "accept", "only one place"},
		{SwiftConf, "node-tls", "mode", "", "only one place"},
		{SwiftConf, "node-tls", "members_file", "", "could no longer be found"},
		{SwiftConf, "swift-hash", "swift_hash_path_suffix", "x", "could no longer be found"},
		{SwiftConf, "DEFAULT", "swift_hash_path_prefix", "x", "could no longer be found"},
		{SwiftConf, "storage-policy:0", "consistency", "eventual", "stored objects"},
		{SwiftConf, "storage-policy:1", "name", "x", "no such policy"},
		{"object-server.conf", "app:object-server", "set Devices", "/mnt", "rings depend"},
		{"object-server.conf", "object-replicator", "sync_method", "rsync", "bypass TLS"},
		{proxyConf, "DEFAULT", "log_name", "x\n[app:proxy-server]", "line break"},
		{proxyConf, "DEFAULT", "bind_port", "0", "cannot use the port"},
		{proxyConf, "DEFAULT", "bind_port", "6204", "cannot use the port"},
		{proxyConf, "console", "address", ":8081", ""},
		{proxyConf, "console", "address", ":8080", "cannot share the port 8080"},
		{proxyConf, "console", "address", "127.0.0.1:6200", "cannot share the port 6200"},
		{proxyConf, "console", "address", ":9620", "cannot share the port 9620"},
		{proxyConf, "console", "address", ":6203", "cannot share the port 6203"},
		{proxyConf, "DEFAULT", "bind_ip", "10.0.0.1", "not every machine"},
		{proxyConf, "DEFAULT", "log_nme", "", "no option log_nme"},
		{proxyConf, "filter:tempauth", "user_a_b secret", "", "not the name"},
		{proxyConf, "a]\n[b", "k", "v", "not the name"},
		{proxyConf, "DEFAULT", "k=v", "v", "not the name"},
	} {
		s := threeMachines(t)
		before := s.Files[c.file]
		if err := s.Set(c.file, c.section, c.key, c.value); c.refusal != "" {
			assert.ErrorContains(t, err, c.refusal, "%+v", c)
			assert.Equal(t, before, s.Files[c.file])
		} else if assert.NoError(t, err, "%+v", c) {
			assert.Contains(t, s.Files[c.file], "\n"+c.key+" = "+c.value+"\n")
			assert.NoError(t, s.Validate())
		}
	}
}

func TestCheckAccess(t *testing.T) {
	const pipeline, second = "pipeline:main", "user_acme_ann"
	for name, c := range map[string]struct {
		edits   [][3]string
		refusal string
	}{
		"a new key":                {[][3]string{{authSection, adminOption, "new .reseller_admin"}}, ""},
		"another administrator":    {[][3]string{{authSection, second, "key .reseller_admin"}, {authSection, adminOption, ""}}, ""},
		"Keystone":                 {[][3]string{{"filter:ks", "use", "egg:swift#keystoneauth"}, {pipeline, "pipeline", "ks proxy-server"}}, ""},
		"a dropped IAM secret":     {[][3]string{{"filter:iam", "secrets", "new"}}, "retired_secrets"},
		"a retired IAM secret":     {[][3]string{{"filter:iam", "secrets", "new"}, {"filter:iam", "retired_secrets", "older, old"}}, ""},
		"new IAM users":            {[][3]string{{"filter:iam", "secrets", "new"}, {"filter:iam", "container", "second"}}, ""},
		"no user":                  {[][3]string{{authSection, adminOption, ""}}, "last reseller administrator"},
		"a key without its groups": {[][3]string{{authSection, adminOption, "new"}}, "last reseller administrator"},
		"groups without a key":     {[][3]string{{authSection, adminOption, ".reseller_admin .admin"}}, "last reseller administrator"},
		"only an account's owner":  {[][3]string{{authSection, second, "key .admin"}, {authSection, adminOption, ""}}, "last reseller administrator"},
		"only IAM":                 {[][3]string{{pipeline, "pipeline", "s3api iam proxy-server"}}, "keep tempauth"},
		"no auth filter":           {[][3]string{{pipeline, "pipeline", "s3api proxy-server"}}, "no authentication"},
		"a replaced auth filter":   {[][3]string{{authSection, "use", "egg:swift#healthcheck"}}, "keep tempauth"},
	} {
		before := threeMachines(t)
		require.NoError(t, before.Set(proxyConf, "filter:iam", "secrets", "old"))
		after := before.Clone()
		for _, e := range c.edits {
			require.NoError(t, after.Set(proxyConf, e[0], e[1], e[2]), name)
		}
		if err := after.CheckAccess(before); c.refusal == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, c.refusal, name)
			assert.NoError(t, after.CheckAccess(&after), "%s: once it is forced, other options can change", name)
		}
	}
}

// A document of format 1 has no certificate.
func TestCertificateNeedsFormat2(t *testing.T) {
	text, err := os.ReadFile("testdata/document.json")
	require.NoError(t, err)
	d, err := Decode(text)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair([]byte(d.CA), []byte(d.CA))
	require.NoError(t, err)
	require.ErrorIs(t, d.SetCertificate(&pair, pair.Leaf.NotBefore), ErrFormat1)
	require.NotContains(t, string(d.Encode()), `"certificate"`)
	d.Format = Format
	require.NoError(t, d.SetCertificate(&pair, pair.Leaf.NotBefore))
}

func TestEditsKeepTheOperatorsText(t *testing.T) {
	const text = "# about\n[a]\n# why\nk: one\n  two\nother = 1\n\n[b]\nk = 2\n"
	for _, c := range []struct{ section, key, value, want string }{
		{"a", "k", "new", "# about\n[a]\n# why\nk = new\nother = 1\n\n[b]\nk = 2\n"},
		{"a", "k", "", "# about\n[a]\n# why\nother = 1\n\n[b]\nk = 2\n"},
		{"a", "x", "y", "# about\n[a]\n# why\nk: one\n  two\nother = 1\nx = y\n\n[b]\nk = 2\n"},
		{"c", "x", "y", text + "\n[c]\nx = y\n"},
		{"c", "x", "", text},
	} {
		assert.Equal(t, c.want, parseINI(text).set(c.section, c.key, c.value).String())
	}
}

// An option that Set has accepted changes no other.
func TestRootSecretsAreKept(t *testing.T) {
	const key, internal = "encryption_root_secret_Q", "internal-client.conf"
	for _, c := range []struct{ file, key, value, refusal string }{
		{internal, key, "first", ""},
		{proxyConf, key + "2", "second", ""},
		{proxyConf, key, "second", "another value"},
		{internal, key, "second", "another value"},
		{proxyConf, key, "", "apus root-secret status"},
	} {
		before := threeMachines(t)
		require.NoError(t, before.Set(proxyConf, "filter:keymaster", key, "first"))
		after := before.Clone()
		require.NoError(t, after.Set(c.file, "filter:keymaster", c.key, c.value))
		if err := after.CheckAccess(before); c.refusal == "" {
			assert.NoError(t, err, "%+v", c)
		} else {
			assert.ErrorContains(t, err, c.refusal, "%+v", c)
		}
	}
}

func FuzzSet(f *testing.F) {
	f.Add("DEFAULT", "log_name", "x")
	f.Add("filter:tempauth", "user_a_b", "key .admin")
	f.Add("x", "\u2028", "a\u0085[pipeline:main]")
	base := threeMachines(f)
	f.Fuzz(func(t *testing.T, section, key, value string) {
		s := base.Clone()
		if s.Set(proxyConf, section, key, value) != nil {
			return
		}
		if file, err := config.Parse(s.Files[proxyConf], proxyConf); err == nil && section != "filter:slo" && section != "DEFAULT" {
			require.Equal(t, []string{"max_manifest_segments", "max_manifest_size", "use"}, file.Section("filter:slo").Keys())
		}
	})
}

func TestNewPolicyIsOfferedLater(t *testing.T) {
	s := threeMachines(t)
	require.NoError(t, s.AddPolicy(Policy{Name: "archive", Data: 4, Parity: 2, PartPower: 6}))
	require.NoError(t, s.Validate())
	for _, deprecated := range []bool{true, false} {
		sw, err := s.Swift()
		require.NoError(t, err)
		p := sw.Policies.ByName("archive")
		require.Equal(t, []any{deprecated, true, 6}, []any{p.Deprecated, p.Strong, p.EC.Nodes()})
		s.Offer(&s.Rings[3])
	}
	require.NoError(t, s.Set(SwiftConf, "storage-policy:1", "default", "yes"))
	require.NoError(t, s.Validate())

	require.ErrorContains(t, s.AddPolicy(Policy{Name: "two", Replicas: 2, PartPower: 6}), "--eventual")
	require.ErrorContains(t, s.AddPolicy(Policy{Name: "archive", Replicas: 3, PartPower: 6}), "already has")
}

func TestTokens(t *testing.T) {
	s := &Document{Spec: *threeMachines(t)}
	token, err := s.Invite(&s.Nodes[0], now.Add(time.Hour))
	require.NoError(t, err)
	parsed, err := ParseToken(token.String() + "\n")
	require.NoError(t, err)
	require.Equal(t, token, parsed)
	require.NoError(t, s.Admit(token.Secret[:], now))
	require.ErrorContains(t, s.Admit(token.Secret[:], now.Add(61*time.Minute)), "expired")
	require.ErrorContains(t, s.Admit(nil, now), "does not know")

	other, err := s.Invite(&s.Nodes[1], now)
	require.NoError(t, err)
	require.NotEqual(t, token.Pin, other.Pin, "a token pins its node, not only the CA")

	text := token.String()
	for i := range len(text) {
		_, err := ParseToken(text[:i] + map[bool]string{true: "B", false: "A"}[text[i] == 'A'] + text[i+1:])
		require.Error(t, err, "character %d is mistyped", i)
		_, err = ParseToken(text[:i])
		require.Error(t, err, "it ends after %d characters", i)
	}
}

func TestCertificates(t *testing.T) {
	ca, err := threeMachines(t).Authority()
	require.NoError(t, err)
	text, err := ca.Issue("s1", NewKey(), now, CertificateLifetime)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(text, text)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(ca.Certificate()))
	require.NotContains(t, string(ca.Certificate()), "PRIVATE")
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now.Add(-time.Hour)})
	require.NoError(t, err)
	for days, due := range map[int]bool{-2: true, 0: false, 44: false, 46: true, 400: true} {
		require.Equal(t, due, NeedsRenewal(pair.Leaf, now.Add(time.Duration(days)*day), CertificateLifetime), "after %d days", days)
	}
}

// The file is in format version 13.
func TestStoredDocument(t *testing.T) {
	text, err := os.ReadFile("testdata/document.json")
	require.NoError(t, err)
	d, err := Decode(text)
	require.NoError(t, err)
	require.JSONEq(t, string(text), string(d.Encode()), "no field is lost")
	r, err := d.Builders["object"].Ring()
	require.NoError(t, err)
	require.Len(t, r.Devices(), 8)

	_, err = Decode([]byte(strings.Replace(string(text), `"format":1`, `"format":3`, 1)))
	require.ErrorContains(t, err, "upgrade apus")
	_, err = Decode(text[:len(text)/2])
	require.ErrorContains(t, err, "damaged")
}

func TestNewClusterHasIAM(t *testing.T) {
	s := threeMachines(t)
	require.Contains(t, s.Files[proxyConf], " tempauth iam ")
	require.Contains(t, s.Files[proxyConf], "secret .admin .reseller_admin\n")
	secrets := regexp.MustCompile(`(?m)^secrets = \S{44}$`)
	require.NotEqual(t, secrets.FindString(s.Files[proxyConf]), secrets.FindString(threeMachines(t).Files[proxyConf]))
	require.Equal(t, "secret", s.AdminKey())
	require.NoError(t, s.Set(proxyConf, authSection, adminOption, ""))
	require.Empty(t, s.AdminKey())
}
