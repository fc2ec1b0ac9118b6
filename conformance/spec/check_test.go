package spec

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var testKinds = map[string]Kind{
	"put": Put, "get": Get, "delete": Delete, "list": List, "versions": ListVersions, "tag": PutTags, "tags": GetTags,
	"hold": PutHold, "retain": PutRetention, "create": CreateUpload, "part": UploadPart, "complete": Complete, "abort": Abort,
	"parts": ListParts, "uploads": ListUploads, "set": PutVersioning, "setting": GetVersioning,
}

var testRefusals = map[string]Refusal{
	"404": NoSuchObject, "412": PreconditionFailed, "403": Locked, "gone": NoSuchUpload, "invalid": InvalidPart,
}

// parseHistory parses operations that semicolons separate: "KIND ARGUMENT... [> RESULT...]". They concern the key k,
// and follow each other unless one has "at=CALL-RETURN". The n-th has the times 10n and 10n+1 otherwise.
func parseHistory(text string) (history []Op) {
	for line := range strings.SplitSeq(text, ";") {
		request, response, _ := strings.Cut(line, ">")
		words, at := strings.Fields(request), time.Duration(10*len(history))
		op := Op{Call: at, Return: at + 1, Request: Request{Kind: testKinds[words[0]], Key: "k"}, Response: Response{Outcome: OK}}
		for _, word := range words[1:] {
			parseArgument(&op, word)
		}
		for word := range strings.FieldsSeq(response) {
			parseResult(&op, word)
		}
		if got := &op.Response; op.Request.namesVersion() && got.Outcome == OK && got.VersionID == "" {
			got.VersionID = Null
		}
		history = append(history, op)
	}
	return history
}

func parseArgument(op *Op, word string) {
	r := &op.Request
	switch name, value, _ := strings.Cut(word, "="); name {
	case "at":
		_, _ = fmt.Sscanf(value, "%d-%d", &op.Call, &op.Return)
	case "key":
		r.Key = value
	case "id":
		r.VersionID = value
	case "if":
		r.IfMatch, r.IfAbsent = strings.Trim(value, "*"), value == "*"
	case "tags":
		r.Tags = value
	case "on":
		r.Hold = true
	case "until":
		r.RetainUntil, _ = strconv.ParseInt(value, 10, 64)
	case "bypass":
		r.Bypass = true
	case "upload":
		r.UploadID = value
	case "Enabled", "Suspended":
		r.Versioning = Versioning(name)
	default:
		if r.ETag, r.Part = name, 1; r.Kind == Complete {
			r.ETag, r.Parts = name+"-1", []Part{{1, name}}
		}
	}
}

// parseResult takes the entries of a listing of versions as "ID:ETAG", newest first. A delete marker has no ETag.
// The first entry that does not begin with "~" is the latest.
func parseResult(op *Op, word string) {
	got := &op.Response
	switch name, value, _ := strings.Cut(word, "="); {
	case testRefusals[word] != "":
		got.Outcome, got.Refusal = Refused, testRefusals[word]
	case word == "?":
		got.Outcome = Indefinite
	case word == "failed":
		got.Outcome = Failed
	case name == "id":
		got.VersionID = value
	case op.Request.Kind == List && value != "":
		got.Entries = append(got.Entries, Entry{Key: name, ETag: value})
	case op.Request.Kind == List:
		got.Entries = append(got.Entries, Entry{Key: "k", ETag: word})
	case op.Request.Kind == ListVersions:
		id, etag, _ := strings.Cut(word, ":")
		id, isNoncurrent := strings.CutPrefix(id, "~")
		isLatest := !isNoncurrent && !slices.ContainsFunc(got.Entries, func(e Entry) bool { return e.Latest })
		got.Entries = append(got.Entries, Entry{Key: "k", VersionID: id, ETag: etag, Marker: etag == "", Latest: isLatest})
	case op.Request.Kind == ListUploads:
		got.Entries = append(got.Entries, Entry{Key: "k", UploadID: word})
	case op.Request.Kind == ListParts:
		got.Parts = []Part{{1, word}}
	case op.Request.Kind == CreateUpload:
		got.UploadID = word
	case op.Request.Kind == GetTags:
		got.Tags = word
	case op.Request.Kind == GetVersioning:
		got.Versioning = Versioning(word)
	default:
		got.ETag = word
	}
}

func verdictOf(t *testing.T, history []Op, o Options) Verdict {
	searches, err := Check(t.Context(), history, o)
	require.NoError(t, err)
	verdict := Clean
	for _, s := range searches {
		if s.Verdict != Clean && verdict != Anomalous {
			verdict = s.Verdict
		}
	}
	return verdict
}

// The histories that the contract permits.
var legal = map[string]string{
	"sequential":                    "get > 404; put a; get > a; list > a; delete; get > 404; list",
	"concurrent writes":             "put a at=0-15; put b; get > a",
	"late PUT":                      "put a > ?; put b; get > b; get > a",
	"late DELETE":                   "delete > ?; put a; get > a; get > 404",
	"writes without effect":         "put a; put b > ?; delete > ?; get > a",
	"conditions":                    "put a if=*; put b if=* > 412; put c if=a; put d if=a > 412; delete if=c; put e if=c > 404",
	"refused after unseen PUT":      "put a > ?; get > 404; put b if=* > 412",
	"created after late DELETE":     "delete > ?; put a; put b if=*",
	"deleting nothing":              "delete if=a; delete if=a > 412; delete if=a > 404",
	"tags":                          "put a tags=x; tags > x; tag tags=y; tags > y; put b; tags",
	"versions":                      "set Enabled; put a > id=1; delete > id=2; get > 404; versions > 2: 1:a; delete id=2; get > a id=1",
	"null version":                  "put a; set Enabled; put b > id=1; set Suspended; put c; versions > null:c 1:b; delete; versions > null: 1:b",
	"no needless markers":           "set Enabled; delete; put a > id=1; delete > id=2; delete > id=2; versions > 2: 1:a",
	"current marker without a name": "set Enabled; put a > id=1; delete > ?; get > 404; delete > id=2; delete id=2; get > a id=1",
	"unseen part":                   "create > u; part a upload=u > ?; complete a upload=u > ?; get > a-1",
	"late version":                  "set Enabled; put a > ?; put b > id=1; put c > id=2; versions > 2:c 9:a 1:b; delete id=9; get id=9 > 404",
	"late markers":                  "set Enabled; delete > ?; delete > ?; put a > id=1; get > a id=1; versions > 8: 9: 1:a; delete id=8; get > 404",
	"late setting":                  "set Enabled > ?; put a; setting; put b > id=1; setting > Enabled",
	"legal hold":                    "set Enabled; put a on > id=1; delete id=1 bypass > 403; hold id=1; delete id=1; get > 404",
	"retention":                     "set Enabled; put a until=5 > id=1; retain id=1 until=4 > 403; delete id=1 > 403; delete id=1 bypass",
	"upload":                        "create > u; part a upload=u; parts upload=u > a; uploads > u; complete a upload=u; get > a-1; uploads",
	"replaced part":                 "create > u; part a upload=u; part b upload=u; complete a upload=u > invalid; complete b upload=u",
	"repeated completion":           "create > u; part a upload=u; complete a upload=u; delete; complete a upload=u; get > 404",
	"repetition names the version":  "set Enabled; create > u; part a upload=u; complete a upload=u > ?; get > a-1 id=9; complete a upload=u > id=9",
	"parts of an aborted upload":    "create > u; part a upload=u; abort upload=u; parts upload=u",
	"upload without a response":     "create > ?; uploads; uploads > u; abort upload=u; part a upload=u > gone",
	"completion without success":    "create > u; part a upload=u; complete a upload=u > ?; complete a upload=u > gone; get > a-1",
}

// The histories that neither the contract nor an exception permits. The last request is the first that cannot be explained.
var illegal = map[string]string{
	"stale value":                 "put a; put b; get > a",
	"stale absence":               "put a; get > 404",
	"resurrected":                 "put a; delete; get > a",
	"back in time":                "put a; put b at=10-99; get > b; get > a",
	"indefinite PUT undone":       "put a > ?; get > a; get > 404",
	"PUT applied twice":           "put a > ?; get > a; put b; get > a",
	"DELETE applied twice":        "delete > ?; put a; get > 404; put b; get > 404",
	"failed write visible":        "put a > failed; get > a",
	"failed DELETE as excuse":     "put a; delete > failed; get > 404",
	"stale listing":               "put a; list",
	"listing of a stranger":       "put a; list > a other=b",
	"listing at rest":             "put a at=0-15; put b; get > a; list > b",
	"listing after failed tags":   "put a; tag tags=x > ?; delete if=a; get > 404; list > a",
	"two winners":                 "put a; put b if=a at=10-25; put c if=a at=11-26",
	"wrongly refused":             "put a; put b if=a > 412",
	"lost tags":                   "put a; tag tags=x; tags",
	"no version created":          "set Enabled; put a",
	"version without setting":     "put a > id=1",
	"lost marker":                 "set Enabled; put a > id=1; delete > id=2; delete > id=3; versions > 2: 1:a",
	"deleted marker returns":      "set Enabled; put a > id=1; delete > id=2; delete id=2; delete > ?; versions > 2: 1:a",
	"ID used twice":               "set Enabled; put a > id=1; put b > id=1",
	"lost version":                "set Enabled; put a > id=1; put b > id=2; get id=1 > 404",
	"wrong latest":                "set Enabled; put a > id=1; put b > id=2; versions > ~2:b 1:a",
	"order of versions":           "set Enabled; put a > id=1; put b > id=2; versions > 1:a 2:b",
	"version with two IDs":        "set Enabled; put a > ?; get > a id=1; get > a id=2",
	"too many markers":            "set Enabled; delete > ?; versions > 8: 9:",
	"stale setting":               "set Enabled; setting",
	"hold ignored":                "set Enabled; put a > id=1; hold id=1 on; delete id=1 bypass",
	"retention shortened":         "set Enabled; put a until=5 > id=1; retain id=1 until=4",
	"completed after abort":       "create > u; part a upload=u; abort upload=u; complete a upload=u",
	"completed twice":             "create > u; part a upload=u; complete a upload=u; delete; complete a upload=u; get > a-1",
	"part after completion":       "create > u; part a upload=u; complete a upload=u; part b upload=u",
	"replaced part accepted":      "create > u; part a upload=u; part b upload=u; complete a upload=u",
	"repetition without object":   "create > u; part a upload=u; complete a upload=u > ?; complete a upload=u; get > 404",
	"repetition with other parts": "create > u; part a upload=u > ?; part b upload=u; complete b upload=u; complete a upload=u",
	"object that DELETE misses":   "put a; delete > 404",
	"lost part":                   "create > u; part a upload=u; parts upload=u",
}

func TestLegalHistories(t *testing.T) {
	for name, text := range legal {
		assert.Equal(t, Clean, verdictOf(t, parseHistory(text), Options{}), name)
		assert.Equal(t, Clean, verdictOf(t, parseHistory(text), Options{Exceptions: Exceptions()}), "%s, with exceptions", name)
	}
}

func TestIllegalHistories(t *testing.T) {
	for name, text := range illegal {
		history := parseHistory(text)
		last := len(history) - 1
		for _, o := range []Options{{}, {Exceptions: Exceptions()}} {
			assert.Equal(t, Anomalous, verdictOf(t, history, o), "%s, %v", name, o)
			assert.Equal(t, Clean, verdictOf(t, history[:last], o), "%s without its last request, %v", name, o)
		}
	}
}

// Each history needs its exception, and no other will do.
func TestExceptions(t *testing.T) {
	examples := map[Exception][]string{
		ListingsByKey: {"list key= at=0-99 > second=b; put a key=first; put b key=second"},
		ListingsApart: {
			"put a > ?; get > a; list",
			"set Enabled; put a > id=1; put b > id=2; versions at=30-99 > 2:b; delete id=2; delete id=1",
			"set Enabled; put a > id=1; put b > id=2; delete id=2 > ?; versions > ~2:b 1:a",
			"put a at=0-99; list > a; get > 404",
			"set Suspended; put b; put a at=20-99; versions; versions > null:a",
			"set Enabled; put a > id=1; delete id=1 at=20-99; versions; get > a id=1",
		},
		UploadsApart: {
			"create > u; part a upload=u; complete a upload=u at=20-99; abort upload=u; get > 404",
			"create > u; part a upload=u; complete a upload=u; parts upload=u > a",
			"create > u; part a upload=u; complete a upload=u > ?; get > a-1; part b upload=u; complete b upload=u",
			"create > u; part a upload=u; complete c upload=u at=20-99 > gone; part b upload=u; complete a upload=u",
			"create > u; part a upload=u; complete a upload=u at=20-99; part b upload=u > gone; get > 404",
			"create > u; part a upload=u; part b upload=u; complete b upload=u > ?; complete a upload=u",
			"create > u; part a upload=u; complete a upload=u at=20-99; get > a-1; parts upload=u > a",
			"create > u; part a upload=u; complete a upload=u at=20-99; part b upload=u; get > 404",
		},
		VersioningApart: {"set Enabled at=0-99; put a > id=1; put b"},
	}
	for _, e := range Exceptions() {
		require.NotEmpty(t, examples[e], e)
		for _, text := range examples[e] {
			for _, allowed := range Exceptions() {
				want := map[bool]Verdict{true: Clean, false: Anomalous}[allowed == e]
				assert.Equal(t, want, verdictOf(t, parseHistory(text), Options{Exceptions: []Exception{allowed}}), "%s with %s", text, allowed)
			}
		}
	}
}

func TestRequestsWithoutARule(t *testing.T) {
	for text, field := range map[string]string{
		"get if=a > 412": "a condition", "delete id=1 if=a": "a condition", "create tags=x > u": "tags", "create on > u": "a lock",
	} {
		_, err := Check(t.Context(), parseHistory(text), Options{})
		assert.ErrorContains(t, err, "with "+field, text)
	}
}

func TestViolation(t *testing.T) {
	history := parseHistory("put a; put b; put c; put d; put e; get > e; get > a; get > e")
	searches, err := Check(t.Context(), history, Options{})
	require.NoError(t, err)
	require.Len(t, searches, 1)
	v := searches[0].Violation
	assert.Equal(t, 6, v.Op)
	assert.Equal(t, 4, v.LastWrite)
	assert.Equal(t, "[ok etag=e]", fmt.Sprint(v.Expected))
	assert.Equal(t, []int{0, 2, 3, 4, 5, 6}, v.Example, "the write that was read, the last writes, and the last good read")
}

func TestWrongListingHidesNoStaleRead(t *testing.T) {
	searches, err := Check(t.Context(), parseHistory("put a; put b; list > a; get > a"), Options{Exceptions: Exceptions()})
	require.NoError(t, err)
	var anomalous []int
	for _, s := range searches {
		anomalous = append(anomalous, s.Violation.Op)
	}
	assert.Subset(t, anomalous, []int{2, 3})
}

func TestManyIndefiniteWrites(t *testing.T) {
	var rounds []string
	for i := range 40 {
		rounds = append(rounds, strings.ReplaceAll("put v#; get > v#; put u# > ?; delete > ?", "#", fmt.Sprint(i)))
	}
	text := strings.Join(rounds, ";")
	assert.Equal(t, Clean, verdictOf(t, parseHistory(text), Options{}), "writes without effect are cheap")
	assert.Equal(t, Undecided, verdictOf(t, parseHistory(text+"; get > v0"), Options{}), "a search gives up in time")
}

func TestCanceledCheckIsUndecided(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	searches, err := Check(ctx, parseHistory("put a"), Options{})
	require.NoError(t, err)
	assert.Equal(t, Undecided, searches[0].Verdict)
}
