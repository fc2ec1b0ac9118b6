package console

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/lock"
	"apus/impl/web"
)

// rule is a lifecycle rule, with the methods that describe it on a page.
type rule struct{ lifecycle.Rule }

// Scope returns the keys that a rule applies to, in words.
func (r rule) Scope() string {
	conditions, text := lifecycle.Conditions(r.Filter, r.Prefix), "All objects"
	if prefix := conditions.KeyPrefix(); prefix != "" {
		text = "Keys that begin with " + prefix
	}
	if len(conditions.Tags) > 0 || conditions.Larger != nil || conditions.Smaller != nil {
		text += ", with further conditions"
	}
	return text
}

// Effects returns what a rule does, in words.
func (r rule) Effects() string {
	var all []string
	if e := r.Expiration; e != nil && e.Days > 0 {
		all = append(all, fmt.Sprintf("expire after %d days", e.Days))
	} else if e != nil && e.Date != "" {
		all = append(all, fmt.Sprintf("expire on %.10s", e.Date))
	} else if e != nil {
		all = append(all, "remove lone delete markers")
	}
	if e := r.Noncurrent; e != nil && e.Keep > 0 {
		all = append(all, fmt.Sprintf("delete all but %d old versions after %d days", e.Keep, e.Days))
	} else if e != nil {
		all = append(all, fmt.Sprintf("delete old versions after %d days", e.Days))
	}
	if e := r.Abort; e != nil {
		all = append(all, fmt.Sprintf("abort incomplete uploads after %d days", e.Days))
	}
	return sentence(strings.Join(all, "; "))
}

type settingsData struct {
	Bucket string
	access
	usage
	IsOwner    bool
	Versioning bucketconfig.Versioning
	Lock       lock.Configuration
	Lifecycle  []rule
	// Each section shows why it is unavailable.
	VersioningProblem, LifecycleProblem, UsageProblem error
}

func (v *visit) settingsPage() (*web.Response, error) {
	d := settingsData{Bucket: v.param("bucket")}
	if d.VersioningProblem = v.setting("versioning", &d.Versioning); d.Bucket == "" || iamapi.HasCode(d.VersioningProblem, "NoSuchBucket") {
		return nil, refusal(http.StatusNotFound, "The bucket does not exist.")
	}
	var rules lifecycle.Rules
	d.LifecycleProblem = v.setting("lifecycle", &rules)
	for _, r := range rules.List {
		d.Lifecycle = append(d.Lifecycle, rule{r})
	}
	_ = v.setting("object-lock", &d.Lock) // it is only mentioned
	swift, err := v.swift()
	if d.UsageProblem = err; err == nil {
		d.usage = readUsage(swift, d.Bucket)
	}
	d.access = v.readAccess(swift)
	v.forecast(bucketARN+d.Bucket, false, "s3:PutBucketPolicy s3:PutBucketVersioning s3:PutLifecycleConfiguration s3:DeleteBucket")
	v.forecast(bucketARN+d.Bucket+"/", true, "s3:DeleteObject s3:DeleteObjectVersion")
	d.IsOwner = v.who.Owner
	return v.page("settings", "buckets", d.Bucket, d)
}

// saved ends a change of the bucket's settings.
func (v *visit) saved(err error, text string) (*web.Response, error) {
	return v.done(err, link("/settings", "bucket", v.param("bucket")), text)
}

// putSetting is put for a setting of the bucket.
func (v *visit) putSetting(subresource string, doc any) error {
	v.params.Del("key")
	v.params.Del("version")
	return v.put(subresource, doc)
}

func (v *visit) setVersioning() (*web.Response, error) {
	err := v.putSetting("versioning", bucketconfig.Versioning{Status: v.param("status")})
	return v.saved(err, "Versioning is "+strings.ToLower(v.param("status"))+".")
}

func (v *visit) setQuota() (*web.Response, error) {
	header, text := []string{"X-Remove-Container-Meta-Quota-Bytes", "true"}, "The bucket has no quota."
	if v.param("size") != "" {
		size, err := strconv.ParseFloat(v.param("size"), 64)
		size *= map[string]float64{"MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}[v.param("unit")]
		if err != nil || !(size >= 1 && size < 1<<62) {
			return nil, refusal(http.StatusBadRequest, "The quota must be a positive number, or empty for none.")
		}
		header, text = []string{"X-Container-Meta-Quota-Bytes", strconv.FormatInt(int64(size), 10)}, "The quota is "+formatSize(size)+"."
	}
	swift, err := v.swift()
	if err == nil {
		_, err = swift(http.MethodPost, v.param("bucket"), header...)
	}
	return v.saved(err, text)
}

func (v *visit) addRule() (*web.Response, error) {
	prefix := v.param("prefix")
	r := lifecycle.Rule{
		ID: "console-" + strings.ToLower(rand.Text()[:8]), Status: "Enabled", Filter: lifecycle.NewFilter(prefix, nil, nil, nil),
	}
	n, err := strconv.Atoi(v.param("days"))
	switch what := v.param("what"); {
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(c rune) bool { return c < ' ' || c == 0xfffe || c == 0xffff }):
		return nil, refusal(http.StatusBadRequest, "The prefix of a rule cannot have control characters.")
	case err != nil || n < 1:
		return nil, refusal(http.StatusBadRequest, "The number of days must be at least 1.")
	case what == "objects":
		r.Expiration = &lifecycle.Expiration{Days: n}
	case what == "versions":
		r.Noncurrent = &lifecycle.Noncurrent{Days: n}
	default:
		r.Abort = &lifecycle.Abort{Days: n}
	}
	return v.changeRules("The rule has been added.", func(rules []lifecycle.Rule) []lifecycle.Rule { return append(rules, r) })
}

func (v *visit) deleteRule() (*web.Response, error) {
	return v.changeRules("The rule has been deleted.", func(rules []lifecycle.Rule) []lifecycle.Rule {
		return slices.DeleteFunc(rules, func(r lifecycle.Rule) bool { return r.ID == v.param("id") })
	})
}

// changeRules replaces the bucket's lifecycle rules with the result of change, and then shows text.
func (v *visit) changeRules(text string, change func([]lifecycle.Rule) []lifecycle.Rule) (*web.Response, error) {
	var doc lifecycle.Rules
	if err := v.setting("lifecycle", &doc); err != nil {
		return nil, err
	}
	doc.List = change(doc.List)
	if len(doc.List) == 0 {
		_, err := v.s3(s3Request{method: http.MethodDelete, bucket: v.param("bucket"), subresource: "lifecycle"}, nil)
		return v.saved(err, text)
	}
	return v.saved(v.putSetting("lifecycle", doc), text)
}
