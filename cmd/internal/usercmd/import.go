package usercmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"

	"apus/impl/client/s3"
	"apus/impl/tools/importer"
)

const importHelp = `Copy buckets from any S3 store into new buckets of the same names: all of them, or those named. URL is the
store's endpoint, and its credentials are SOURCE_ACCESS_KEY_ID, SOURCE_SECRET_ACCESS_KEY and SOURCE_SESSION_TOKEN.

The import only reads the source, which can stay in use. Interrupt and repeat it at will: each run copies the
difference. The new buckets refuse writes until you stop the source's writers and run it with --finish.

The rest of this text is about the destination.
`

const maxConcurrency = 1024

// importCommand is one run of "apus import".
type importCommand struct {
	*session
	finish, abandon, unchecked bool
	ignoreCount                bool
	concurrency                int
	without                    []string
	sourceCA                   string

	from, to *s3.Store
	progress importer.Progress
}

func (s *session) importCommand() *cobra.Command {
	i := &importCommand{session: s}
	c := &cobra.Command{
		Use: "import URL [BUCKET...]", Short: "Move buckets in from any S3 store, with their versions, locks and settings",
		Long:    importHelp,
		Example: "  apus import https://minio.example.com photos backups\n  apus import https://minio.example.com photos backups --finish",
		RunE:    func(c *cobra.Command, args []string) error { return i.run(c.Context(), args) },
	}
	f := c.Flags()
	f.BoolVar(&i.finish, "finish", false, "make a last pass, compare both sides, and open the buckets if they are equal")
	f.BoolVar(&i.abandon, "abandon", false, "open the named buckets as they are, without reading the source")
	f.BoolVar(&i.unchecked, "unchecked", false, "also copy the objects whose content does not match their ETags")
	f.BoolVar(&i.ignoreCount, "ignore-count", false, "with --finish: open a bucket although the source counts more objects than it lists")
	f.IntVar(&i.concurrency, "concurrency", 16, "copy `N` keys at once")
	f.StringSliceVar(&i.without, "without", nil, "leave out a `SETTING`: "+strings.Join(importer.Settings(), ", "))
	f.StringVar(&i.sourceCA, "source-ca", "", "trust the certificates in this PEM `FILE` for the source")
	return c
}

func (i *importCommand) check(args []string) error {
	unknown := slices.IndexFunc(i.without, func(name string) bool { return !slices.Contains(importer.Settings(), name) })
	switch {
	case len(args) == 0:
		return usagef("there is no source; usage: apus import URL [BUCKET...]")
	case slices.ContainsFunc(args[1:], func(name string) bool { return name == "" || strings.Contains(name, "/") }):
		return usagef("a BUCKET is empty or has a slash; name whole buckets")
	case i.concurrency < 1 || i.concurrency > maxConcurrency:
		return usagef("--concurrency is %d; use 1 to %d", i.concurrency, maxConcurrency)
	case unknown >= 0:
		return usagef("--without is %q; use one of %s", i.without[unknown], strings.Join(importer.Settings(), ", "))
	case i.ignoreCount && !i.finish:
		return usagef("--ignore-count needs --finish")
	case i.abandon && (i.finish || len(args) == 1):
		return usagef("--abandon needs the names of the buckets, and excludes --finish")
	}
	return nil
}

// connectStores completes the clients of both stores.
func (i *importCommand) connectStores(source string) error {
	source = strings.TrimSuffix(source, "/")
	keys := aws.Credentials{
		AccessKeyID: i.Getenv("SOURCE_ACCESS_KEY_ID"), SecretAccessKey: i.Getenv("SOURCE_SECRET_ACCESS_KEY"), SessionToken: i.Getenv("SOURCE_SESSION_TOKEN"),
	}
	switch u, err := url.Parse(source); {
	case strings.Contains(source, "@"):
		return usagef("the source's URL contains credentials; move them to SOURCE_ACCESS_KEY_ID and SOURCE_SECRET_ACCESS_KEY")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.Path != "" || strings.ContainsAny(source, "?#"):
		return usagef("the source %q is not the URL of an S3 endpoint; use one without a path, such as https://s3.example.com, and name buckets after it", source)
	case !keys.HasKeys() && !i.abandon:
		return usagef("there are no credentials for %s; set both SOURCE_ACCESS_KEY_ID and SOURCE_SECRET_ACCESS_KEY", source)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: requestTimeout}
	if ca, err := readSetting("--source-ca", i.sourceCA, ""); err != nil {
		return err
	} else if ca != "" {
		if transport.TLSClientConfig = (&tls.Config{RootCAs: x509.NewCertPool()}); !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return usagef("--source-ca: %s has no certificate; name a PEM file", i.sourceCA)
		}
	}
	if err := i.connect(); err != nil {
		return err
	}
	c := &i.client
	i.from = &s3.Store{Endpoint: source, Transport: i.forCopies(transport), Clock: c.Clock, Credentials: keys, ReadOnly: true}
	i.to = i.store(i.forCopies(c.HTTP.Transport.(*http.Transport)))
	return nil
}

func (i *importCommand) forCopies(t *http.Transport) *http.Transport {
	t.DisableCompression, t.ExpectContinueTimeout, t.MaxIdleConnsPerHost = true, 5*time.Second, 2*i.concurrency
	return t
}

// bucketImport is the outcome for one bucket.
type bucketImport struct {
	Bucket string `json:"bucket"`
	// Open reports that clients can write to it.
	Open        bool             `json:"open"`
	NotBrought  []string         `json:"not_brought,omitempty"`
	NotVerified []string         `json:"not_verified,omitempty"`
	Pass        *importer.Result `json:"pass,omitempty"`
	Comparison  *importer.Result `json:"comparison,omitempty"`
	Error       string           `json:"error,omitempty"`

	job *importer.Import
	err error
}

func (i *importCommand) run(ctx context.Context, args []string) (err error) {
	if err := i.check(args); err != nil {
		return err
	} else if err := i.connectStores(args[0]); err != nil {
		return err
	}
	defer i.client.HTTP.CloseIdleConnections()
	defer i.from.Transport.(*http.Transport).CloseIdleConnections()
	names := slices.Compact(slices.Sorted(slices.Values(args[1:])))
	if len(names) == 0 {
		if names, err = i.from.Buckets(ctx); err != nil {
			return i.explainImport(err)
		} else if len(names) == 0 {
			return fmt.Errorf("%s has no buckets for the access key %q", i.from.Endpoint, i.from.Credentials.AccessKeyID)
		}
	}
	all := make([]*bucketImport, len(names))
	for n, name := range names {
		if all[n] = i.prepare(ctx, name); concernsAll(ctx, all[n].err) {
			return i.explainImport(all[n].err)
		}
	}
	if slices.ContainsFunc(all, func(b *bucketImport) bool { return b.err == nil && !b.Open }) {
		i.say("Never brought: the ACLs, checksums, storage classes, redirects and empty metadata of objects, and multipart uploads in progress.\n")
	}
	for _, b := range all {
		if b.err == nil && !b.Open {
			i.copy(ctx, b)
		}
	}
	return i.conclude(all)
}

// concernsAll reports whether the error for one bucket would be that for the others too.
func concernsAll(ctx context.Context, err error) bool {
	return ctx.Err() != nil || s3.IsTransient(err) || s3.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch", "RequestTimeTooSkewed")
}

func (i *importCommand) say(format string, args ...any) {
	if !i.json {
		fmt.Fprintf(i.Out, format, args...)
	}
}

func (i *importCommand) prepare(ctx context.Context, name string) *bucketImport {
	b, from, to := &bucketImport{Bucket: name}, i.from.Bucket(name), i.to.Bucket(name)
	if i.abandon {
		if b.err = importer.Abandon(ctx, from, to); b.err == nil {
			b.Open = true
			i.say("%s: open to writes, not compared with the source, and without its lifecycle rules and default retention. Its policy keeps only what it denies.\n", name)
		}
		return b
	}
	b.job, b.err = importer.Prepare(ctx, importer.Config{
		From: from, To: to, Concurrency: i.concurrency, Without: i.without,
		Unchecked: i.unchecked, IgnoreCount: i.ignoreCount, Progress: &i.progress,
	})
	if b.err != nil {
		return b
	} else if b.Open = b.job.Finished; b.Open {
		i.say("%s: an earlier run has opened it.\n", name)
		return b
	}
	for _, text := range b.job.Omissions {
		i.say("%s: cannot bring %s\n", name, text)
	}
	b.NotBrought = b.job.Omissions
	return b
}

func (i *importCommand) copy(ctx context.Context, b *bucketImport) {
	var pass importer.Result
	stop := i.showProgress(ctx, b)
	if i.finish {
		pass, b.Comparison, b.err = b.job.Finish(ctx)
	} else {
		pass, b.err = b.job.Copy(ctx)
	}
	stop()
	b.Pass, b.Open, b.NotVerified = &pass, b.job.Finished, b.job.Caveats
	i.say("%s", b.describe())
}

// conclude prints what remains to do, and returns the errors.
func (i *importCommand) conclude(all []*bucketImport) error {
	var errs []error
	for _, b := range all {
		if b.err != nil {
			b.Error = i.explainImport(b.err).Error()
			errs = append(errs, fmt.Errorf("%s: %s", b.Bucket, b.Error))
		}
	}
	if i.json {
		errs = append(errs, i.print(report{value: all}))
	} else if len(errs) == 0 && slices.ContainsFunc(all, func(b *bucketImport) bool { return !b.Open }) {
		i.say("Repeat this command to copy new changes. To move, stop the source's writers and add --finish.\n")
	}
	return errors.Join(errs...)
}

// explainImport adds the remedy to an error.
func (i *importCommand) explainImport(err error) error {
	refusal, _ := errors.AsType[*s3.Error](err)
	side, ca := "AWS", "AWS_CA_BUNDLE"
	if failed, ok := errors.AsType[*s3.RequestError](err); ok && failed.Store == i.from {
		side, ca = "SOURCE", "--source-ca"
	}
	setting, isSetting := errors.AsType[*importer.SettingError](err)
	remedy := ""
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; repeat the command to go on")
	case isSetting:
		return fmt.Errorf("cannot bring %w; change it at the source, or add --without %s and set your own afterwards", err, setting.Name)
	case errors.Is(err, importer.ErrSourceChanged):
		remedy = "the bucket stays closed. Stop all writers and lifecycle rules of the source, repair any keys named above, and repeat the command"
	case errors.Is(err, importer.ErrUncounted):
		remedy = "the bucket stays closed. If the count is wrong, add --ignore-count"
	case s3.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch"):
		remedy = fmt.Sprintf("check %[1]s_ACCESS_KEY_ID and %[1]s_SECRET_ACCESS_KEY", side)
	case s3.HasCode(err, "NoSuchBucket") && side == "SOURCE":
		remedy = "check the name, or omit it to import all buckets"
	case s3.Status(err) == http.StatusMovedPermanently:
		remedy = "use the endpoint of the bucket's region " + cmp.Or(refusal.Region, "instead")
	case s3.Status(err) == http.StatusInsufficientStorage:
		remedy = "then repeat the command, which keeps what it has copied"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		remedy = "name the CA's certificate in " + ca
	case s3.IsTransient(err):
		remedy = "check the URL and that the store is running, and repeat the command"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, remedy)
}
