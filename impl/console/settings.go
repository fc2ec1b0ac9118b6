package console

import (
	"cmp"
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

type versioning struct{ Status string }

type days struct {
	Days, NoncurrentDays, DaysAfterInitiation int    `xml:",omitempty"`
	NewerNoncurrentVersions                   int    `xml:",omitempty"`
	Date                                      string `xml:",omitempty"`
}

// rule is the part of a lifecycle rule that the console shows and writes.
type rule struct {
	ID, Status string
	Prefix     string `xml:",omitempty"`
	Filter     struct {
		Prefix string `xml:",omitempty"`
		And    *struct{ Prefix string }
		Others []struct{} `xml:",any"`
	}
	Expiration, NoncurrentVersionExpiration, AbortIncompleteMultipartUpload *days
}

// Scope returns the keys that a rule applies to, in words.
func (r rule) Scope() string {
	prefix, text := cmp.Or(r.Prefix, r.Filter.Prefix), "All objects"
	if r.Filter.And != nil {
		prefix = r.Filter.And.Prefix
	}
	if prefix != "" {
		text = "Keys that begin with " + prefix
	}
	if r.Filter.And != nil || r.Filter.Others != nil {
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
	if e := r.NoncurrentVersionExpiration; e != nil && e.NewerNoncurrentVersions > 0 {
		all = append(all, fmt.Sprintf("delete all but %d old versions after %d days", e.NewerNoncurrentVersions, e.NoncurrentDays))
	} else if e != nil {
		all = append(all, fmt.Sprintf("delete old versions after %d days", e.NoncurrentDays))
	}
	if e := r.AbortIncompleteMultipartUpload; e != nil {
		all = append(all, fmt.Sprintf("abort incomplete uploads after %d days", e.DaysAfterInitiation))
	}
	return sentence(strings.Join(all, "; "))
}

// rawRule keeps a rule as it is while another is added or deleted.
type rawRule struct {
	Text string `xml:",innerxml"`
}

type settingsData struct {
	Bucket string
	access
	usage
	IsOwner    bool
	Versioning versioning
	Lock       struct{ ObjectLockEnabled string }
	Lifecycle  struct{ Rule []rule }
	// Each section shows why it is unavailable.
	VersioningProblem, LifecycleProblem, UsageProblem error
}

func (v *visit) settingsPage() (*web.Response, error) {
	d := settingsData{Bucket: v.param("bucket")}
	if d.VersioningProblem = v.setting("versioning", &d.Versioning); d.Bucket == "" || iamapi.HasCode(d.VersioningProblem, "NoSuchBucket") {
		return nil, refusal(http.StatusNotFound, "The bucket does not exist.")
	}
	d.LifecycleProblem = v.setting("lifecycle", &d.Lifecycle)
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
func (v *visit) putSetting(subresource, root string, doc any) error {
	v.params.Del("key")
	v.params.Del("version")
	return v.put(subresource, root, doc)
}

func (v *visit) setVersioning() (*web.Response, error) {
	return v.saved(v.putSetting("versioning", "VersioningConfiguration", versioning{v.param("status")}), "Versioning is "+strings.ToLower(v.param("status"))+".")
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
	r := rule{ID: "console-" + strings.ToLower(rand.Text()[:8]), Status: "Enabled"}
	r.Filter.Prefix = v.param("prefix")
	n, err := strconv.Atoi(v.param("days"))
	switch what := v.param("what"); {
	case !utf8.ValidString(r.Filter.Prefix) || strings.ContainsFunc(r.Filter.Prefix, func(c rune) bool { return c < ' ' || c == 0xfffe || c == 0xffff }):
		return nil, refusal(http.StatusBadRequest, "The prefix of a rule cannot have control characters.")
	case err != nil || n < 1:
		return nil, refusal(http.StatusBadRequest, "The number of days must be at least 1.")
	case what == "objects":
		r.Expiration = &days{Days: n}
	case what == "versions":
		r.NoncurrentVersionExpiration = &days{NoncurrentDays: n}
	default:
		r.AbortIncompleteMultipartUpload = &days{DaysAfterInitiation: n}
	}
	return v.changeRules("The rule has been added.", func(rules []any, _ []rule) []any { return append(rules, r) })
}

func (v *visit) deleteRule() (*web.Response, error) {
	return v.changeRules("The rule has been deleted.", func(rules []any, parsed []rule) []any {
		if i := slices.IndexFunc(parsed, func(r rule) bool { return r.ID == v.param("id") }); i >= 0 {
			return slices.Delete(rules, i, i+1)
		}
		return rules
	})
}

func (v *visit) changeRules(text string, change func(rules []any, parsed []rule) []any) (*web.Response, error) {
	var stored string
	var raw struct{ Rule []rawRule }
	var parsed struct{ Rule []rule }
	if err := v.setting("lifecycle", &stored); err != nil {
		return nil, err
	} else if stored != "" {
		if err := cmp.Or(xml.Unmarshal([]byte(stored), &raw), xml.Unmarshal([]byte(stored), &parsed)); err != nil {
			return nil, err
		}
	}
	var rules []any
	for _, r := range raw.Rule {
		rules = append(rules, r)
	}
	if rules = change(rules, parsed.Rule); len(rules) == 0 {
		_, err := v.s3(s3Request{method: http.MethodDelete, bucket: v.param("bucket"), subresource: "lifecycle"}, nil)
		return v.saved(err, text)
	}
	return v.saved(v.putSetting("lifecycle", "LifecycleConfiguration", struct{ Rule []any }{rules}), text)
}
