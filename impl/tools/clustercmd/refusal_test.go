package clustercmd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/host"
)

const installedCertificate = wholeDir + "/" + cluster.CertificateFile

// issue writes NAME.crt and NAME.key, and returns what an agent would install.
func (b *box) issue(name string, validFor time.Duration, hosts ...string) (both []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: hosts, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(validFor)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(b.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(b.t, err)
	cert, key = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	require.NoError(b.t, errors.Join(host.ReplaceFile(b.fs, name+".crt", cert), host.ReplaceFile(b.fs, name+".key", key)))
	return append(cert, key...)
}

func (b *box) proxyConf() string { return string(b.read(wholeDir + "/proxy-server.conf")) }

func TestSetRefusesWhatWouldBreak(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[0]
		other, err := all[2].host().Net.Listen(all[2].ip + ":8081")
		require.NoError(t, err)
		defer other.Close()
		b.issue("/own", time.Hour, "storage.example.com")
		version := b.document().Version
		for change, message := range map[string]string{
			"console address=:8081":                        "on s3, the console cannot use the port 8081",
			"DEFAULT bind_port=8081":                       "on s3, the proxy cannot use the port 8081",
			"console address=:6200":                        "cannot share the port 6200",
			"filter:tempauth user_admin_admin=":            "last reseller administrator",
			"filter:s3api anonymous_account=admin":         "write AUTH_admin",
			"DEFAULT cert_file=/own.crt key_file=/own.key": "on s2, proxy-server",
		} {
			b.refused("set proxy-server "+change, message)
		}
		for _, option := range []string{
			"max_header_size=10", "max_request_line=10", "max_object_name_length=0",
			"container_listing_limit=0", "valid_api_versions=v2",
		} {
			b.refused("set swift swift-constraints "+option, strings.Replace(option, "=", " = ", 1))
		}
		require.Contains(t, b.run("set --dry-run swift swift-constraints max_header_size=4096"), "valid")
		require.Contains(t, b.run("set --dry-run proxy-server filter:s3api anonymous_account=AUTH_other"), "valid")
		b.refused("prometheus --enable --port 8081", "on s3, the metrics endpoint cannot use the port 8081")
		require.Equal(t, version, b.document().Version)
		require.Contains(t, b.run("set --force --dry-run proxy-server filter:tempauth user_admin_admin="), "valid")

		all[2].stop()
		time.Sleep(10 * time.Second)
		require.Contains(t, b.run("set proxy-server console address=:8082"), "not been checked on s3")
	})
}

func TestCertificateIsDistributed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[0]
		first, renewed := b.issue("/first", time.Hour, "storage.example.com"), b.issue("/renewed", 2*time.Hour, "storage.example.com")
		b.issue("/old", -time.Hour, "storage.example.com")
		b.issue("/nameless", time.Hour)
		require.NoError(t, host.ReplaceFile(b.fs, "/cut.crt", append(b.read("/first.crt"), b.read("/old.crt")[:100]...)))
		for args, message := range map[string]string{
			"/cut.crt /first.key": "only 1 of the 2 certificates",
			"/absent":             "name a PEM file", "/first.crt": "unencrypted key", "/first.crt /renewed.key": "does not match",
			"/old.crt /old.key": "expired at", "/nameless.crt /nameless.key": "no subject alternative name",
		} {
			b.refused("set-certificate "+args, message)
		}
		b.run("set-certificate --dry-run /first.crt /first.key")
		require.False(t, b.document().HasTLS())

		b.run("set-certificate /first.crt /first.key")
		s.add().join(b)
		time.Sleep(30 * time.Second)
		for _, m := range s.all {
			require.Equal(t, first, m.read(installedCertificate))
			require.Contains(t, m.proxyConf(), "cert_file = "+installedCertificate)
		}
		block, _ := pem.Decode(first)
		require.Equal(t, block.Bytes, etc.ProxyCertificate(b.fs))

		wanted := etc.Wanted(all[1].fs)
		b.run("set-certificate /renewed.crt /renewed.key")
		time.Sleep(30 * time.Second)
		require.Equal(t, renewed, all[1].read(installedCertificate))
		require.Equal(t, wanted, etc.Wanted(all[1].fs), "a renewal needs no reload")
		status, _ := b.try("status --json")
		require.NotContains(t, b.run("history")+b.run("config proxy-server")+status, "PRIVATE KEY")

		b.run("set proxy-server DEFAULT cert_file=")
		time.Sleep(30 * time.Second)
		require.Empty(t, b.document().Certificate)
		require.NotContains(t, all[1].backUp(wholeDir), installedCertificate)
	})
}

func TestStatusWarnsOfTheCertificatesEnd(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.found(1)[0]
		require.NotContains(t, b.run("status"), "HTTPS")
		b.issue("/long", 30*24*time.Hour+time.Minute, "storage.example.com")
		b.run("set-certificate /long.crt /long.key")
		require.NotContains(t, b.run("status"), "HTTPS")
		time.Sleep(time.Minute)
		require.Contains(t, b.run("status"), "the HTTPS certificate expires at 2000-01-31")
		b.issue("/short", time.Minute, "storage.example.com")
		b.run("set-certificate /short.crt /short.key")
		time.Sleep(2 * time.Minute)
		require.Contains(t, b.run("status"), "the HTTPS certificate expired at 2000-01-01")
	})
}

func TestJoinRefusesAMachineThatCouldNotServe(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		first, second := s.found(1)[0], s.add()
		first.issue("/own", time.Hour, "storage.example.com")
		first.run("set proxy-server DEFAULT cert_file=/own.crt key_file=/own.key")
		join := "join --yes " + first.token() + " /srv/node/a" + second.place()
		second.refused(join, "apus cluster set-certificate")

		first.run("set-certificate /own.crt /own.key")
		second.foreignData = errors.New("the data is another user's")
		second.refused(join, "another user's")
		require.Len(t, first.document().Nodes, 1)
		second.foreignData = nil
		second.run(join)
	})
}

func TestRenamedMachineRejoins(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[2]
		b.stop()
		require.NoError(t, errors.Join(b.fs.RemoveAll(wholeDir), b.fs.MkdirAll("/srv/node/a/objects/1", 0o755)))
		b.name = "renamed"
		time.Sleep(10 * time.Second)
		rings := all[0].document().RingsVersion
		b.join(all[0])
		s.requireAgreement(all)
		require.Equal(t, "renamed", all[0].document().Nodes[2].Name)
		require.Equal(t, rings, all[0].document().RingsVersion)
	})
}

func TestAdoptionLosesNothingSilently(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const pending = "    apus cluster add-disk s1:/srv/node/b\n"
		b := s.found(3)[0]
		certificate := b.issue("/site", time.Hour, "storage.example.com")
		b.run("set-certificate /site.crt /site.key")
		require.NotContains(t, b.run("export /settled"), "warning")
		require.NoError(t, b.fs.MkdirAll("/srv/node/b", 0o755))
		b.run("add-disk --yes /srv/node/b")
		require.Contains(t, b.run("export /backup"), pending)

		for _, m := range s.all {
			m.stop()
		}
		restored := backup{}
		for name, content := range b.backUp("/backup") {
			restored[wholeDir+name[len("/backup"):]] = content
		}
		b.restore(wholeDir, restored)
		time.Sleep(2 * time.Hour) // the certificate expires
		require.Contains(t, b.run("adopt --replace-config"+b.place()), pending)
		require.Equal(t, string(certificate), b.document().Certificate)
	})
}
