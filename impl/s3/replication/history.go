package replication

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift/objectlock"
)

// Two sites can change the same attribute of a version before either has heard of the other's change. Each change therefore has a
// history, which is stored and sent with the value. Merging two histories gives the same result in either order, so all sites end equal.
//
// An attribute has no history until it is changed under a rule. A change without a history removes the stored one, because that has
// the attribute's prefix.
const (
	TagsHistorySysmeta = objectlock.TagsPrefix + "-History"
	HoldHistorySysmeta = objectlock.HoldHeader + "-History"
	// HoldSiteSysmeta is the name that this copy of the version has in its HoldHistory. It is not replicated.
	HoldSiteSysmeta = objectlock.HoldHeader + "-Site"

	// These headers carry the histories in the writes of replicas, and in the responses to reads with ReplicaHeader.
	TagsHistoryHeader = "X-Amz-Apus-Tags-History"
	HoldHistoryHeader = "X-Amz-Apus-Hold-History"

	// Unchanged is the text of an empty history. A value that is sent with it replaces only one that has no history.
	Unchanged = "unchanged"
)

const (
	// nameLength is that of a random name, which then has 50 bits.
	nameLength = 10
	// counterBits leaves room for every later change.
	counterBits = 62
)

// NewSite returns a random name. In a HoldHistory, such a name identifies one site's copy of a version. In a
// TagsHistory, it identifies a change.
func NewSite() string { return rand.Text()[:nameLength] }

// isName reports whether s has the form of a result of NewSite.
func isName(s string) bool {
	return len(s) == nameLength && strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// TagsHistory identifies the last change of a version's tags. The later of two changes wins. Its text is "<At>:<ID>".
type TagsHistory struct {
	// At is in Unix microseconds. It exceeds that of the change which this one has replaced, whatever the clocks say.
	At uint64
	// ID is random, and decides between changes with the same time.
	ID string
}

// ParseTagsHistory is the inverse of String. For any other text it returns an empty history and false.
func ParseTagsHistory(text string) (h TagsHistory, ok bool) {
	number, id, _ := strings.Cut(text, ":")
	at, err := strconv.ParseUint(number, 10, counterBits)
	if err != nil || !isName(id) {
		return h, text == Unchanged
	}
	return TagsHistory{at, id}, true
}

func (h TagsHistory) String() string {
	if h == (TagsHistory{}) {
		return Unchanged
	}
	return fmt.Sprintf("%d:%s", h.At, h.ID)
}

// Change returns the history for a change of the tags at the time now. The result wins against h even if the clock is
// behind that of the site which has made the previous change.
func (h TagsHistory) Change(now time.Time) TagsHistory {
	return TagsHistory{max(uint64(now.UnixMicro()), h.At+1), NewSite()}
}

// Merge returns the later of two histories. If their times are equal, the greater ID wins, so that all sites choose the
// same.
func (h TagsHistory) Merge(o TagsHistory) TagsHistory {
	if cmp.Or(cmp.Compare(o.At, h.At), cmp.Compare(o.ID, h.ID)) > 0 {
		return o
	}
	return h
}

// HoldHistory counts how often each site has placed a legal hold on a version, and how many of those holds have been released. A release
// ends only the holds that its site knows of, so a hold that was placed elsewhere meanwhile stays. No clock is involved. This is the
// replicated data type called an enable-wins flag. Its text is a list of "<site>:<placed>:<released>", separated by commas.
type HoldHistory map[string]holdCount

type holdCount struct{ placed, released uint64 }

// ParseHoldHistory is the inverse of String. For any other text it returns an empty history and false.
func ParseHoldHistory(text string) (HoldHistory, bool) {
	h := HoldHistory{}
	for entry := range strings.SplitSeq(text, ",") {
		site, counts, _ := strings.Cut(entry, ":")
		first, second, _ := strings.Cut(counts, ":")
		placed, errPlaced := strconv.ParseUint(first, 10, counterBits)
		released, errReleased := strconv.ParseUint(second, 10, counterBits)
		if cmp.Or(errPlaced, errReleased) != nil || !isName(site) || released > placed {
			return nil, text == Unchanged
		}
		h[site] = holdCount{placed, released}
	}
	return h, true
}

func (h HoldHistory) String() string {
	var entries []string
	for _, site := range slices.Sorted(maps.Keys(h)) {
		entries = append(entries, fmt.Sprintf("%s:%d:%d", site, h[site].placed, h[site].released))
	}
	return cmp.Or(strings.Join(entries, ","), Unchanged)
}

// IsOn reports whether some hold has not been released.
func (h HoldHistory) IsOn() bool {
	for _, count := range h {
		if count.placed > count.released {
			return true
		}
	}
	return false
}

// Change returns the history after site has set the legal hold. Turning it on counts one more hold for that site.
// Turning it off releases all holds that h knows of, from every site. h is not modified.
func (h HoldHistory) Change(site string, on bool) HoldHistory {
	next := h.Merge(HoldHistory{site: {}})
	if on {
		next[site] = holdCount{next[site].placed + 1, next[site].released}
		return next
	}
	for name, count := range next {
		next[name] = holdCount{count.placed, count.placed}
	}
	return next
}

// Merge returns a history with the changes of both.
func (h HoldHistory) Merge(o HoldHistory) HoldHistory {
	merged := HoldHistory{}
	maps.Copy(merged, h)
	for site, count := range o {
		merged[site] = holdCount{max(count.placed, h[site].placed), max(count.released, h[site].released)}
	}
	return merged
}

// MergeHistories resolves conflicts between two sites' changes to the tags or the legal hold of a version. stored is
// the version's current metadata, and next is what an update is about to replace it with. If both have a history for
// the tags or for the hold, MergeHistories changes next to have the merged history, and the value that follows from it.
// The caller must make this atomic with the update.
func MergeHistories(stored, next http.Header) {
	if text := next.Get(TagsHistorySysmeta); text != "" {
		mergeTags(stored, next, text)
	}
	if text := next.Get(HoldHistorySysmeta); text != "" {
		mergeHold(stored, next, text)
	}
}

// mergeTags keeps an older change of the tags from overwriting a newer one. text is the history in next. If the stored
// history is later, mergeTags replaces the tags in next, and their history, with the stored ones.
func mergeTags(stored, next http.Header, text string) {
	have, _ := ParseTagsHistory(stored.Get(TagsHistorySysmeta))
	sent, _ := ParseTagsHistory(text)
	if have.Merge(sent) == sent {
		return
	}
	maps.DeleteFunc(next, func(name string, _ []string) bool { return strings.HasPrefix(name, objectlock.TagsPrefix) })
	for name, values := range stored {
		if strings.HasPrefix(name, objectlock.TagsPrefix) {
			next[name] = values
		}
	}
}

// mergeHold merges the stored history of the legal hold with text, the history in next. It puts the result in next, and
// turns the hold on or off accordingly. Without a stored history, next stays as it is.
func mergeHold(stored, next http.Header, text string) {
	have, _ := ParseHoldHistory(HoldHistoryOf(stored))
	if len(have) == 0 {
		return
	}
	sent, _ := ParseHoldHistory(text)
	merged := have.Merge(sent)
	next.Set(HoldHistorySysmeta, merged.String())
	next.Set(objectlock.HoldHeader, map[bool]string{true: "ON", false: "OFF"}[merged.IsOn()])
}

// TagsHistoryOf returns the text of the history of the tags in a version's metadata.
func TagsHistoryOf(metadata http.Header) string {
	h, _ := ParseTagsHistory(metadata.Get(TagsHistorySysmeta))
	return h.String()
}

// HoldHistoryOf returns the text of the legal hold's history in a version's metadata. It returns Unchanged if the
// history contradicts the version's actual hold. That can happen if a copy of an object has inherited the history of
// its source.
func HoldHistoryOf(metadata http.Header) string {
	h, _ := ParseHoldHistory(metadata.Get(HoldHistorySysmeta))
	if h.IsOn() != objectlock.Of(metadata).Hold {
		return Unchanged
	}
	return h.String()
}
