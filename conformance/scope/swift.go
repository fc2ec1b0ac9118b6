package scope

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
)

// swiftRules are the rules for the Swift API.
type swiftRules struct {
	*Scope
	// home has the segments of the owner's storage URL, such as v1 and AUTH_test.
	home []string
}

func (s swiftRules) check(r *request) error {
	all := segments(r.path)
	if r.virtualHost != "" && !s.owns(r.virtualHost) && !s.owns(firstSegment(r.path)) {
		return foreign("host", r.virtualHost)
	}
	if err := s.checkHeaders(r); err != nil {
		return err
	}
	account := all[:min(len(all), len(s.home))]
	switch {
	case len(all) <= 1: // such as /info
		return nil
	case slices.ContainsFunc(account, s.owns):
		return nil
	case len(all) == len(account):
		if err := s.checkAccount(r, account); err != nil {
			return err
		}
	case !s.owns(all[len(account)]):
		return foreign("container", all[len(account)])
	}
	return s.checkBody(r, len(all) == len(account))
}

// checkAccount admits to the owner's account only what leaves its settings and the metadata of others as they are.
func (s swiftRules) checkAccount(r *request, account []string) error {
	isUpdate := r.method == http.MethodPut || r.method == http.MethodPost
	if !isUpdate || !slices.Equal(account, s.home) {
		return foreign("account", account[len(account)-1])
	}
	for name := range r.header {
		if strings.Contains(strings.ToLower(name), "account") && !s.owns(name) {
			return foreign("account's setting", name)
		}
	}
	return nil
}

// checkHeaders checks the headers that make the store write to another container.
func (s swiftRules) checkHeaders(r *request) error {
	var containers []string
	for _, name := range []string{"Destination", "X-Versions-Location", "X-History-Location"} {
		for _, value := range r.header.Values(name) {
			containers = append(containers, firstSegment(unescape(value)))
		}
	}
	for _, value := range r.header.Values("X-Container-Sync-To") {
		if strings.Contains(value, "/") {
			containers = append(containers, path.Base(value))
		}
	}
	return s.checkContainers(containers)
}

// checkContainers ignores empty names.
func (s swiftRules) checkContainers(names []string) error {
	for _, name := range names {
		if name != "" && !s.owns(name) {
			return foreign("container", name)
		}
	}
	return nil
}

// checkBody checks the bodies that name containers.
func (s swiftRules) checkBody(r *request, isForAccount bool) error {
	var containersIn func(body []byte) ([]string, error)
	switch {
	case strings.Contains(r.query, "bulk-delete"):
		containersIn = deletedContainers
	case strings.Contains(r.query, "extract-archive") && isForAccount:
		containersIn = extractedContainers
	case strings.Contains(r.query, "multipart-manifest=put"): // the segments can be deleted with the manifest
		containersIn = segmentContainers
	default:
		return nil
	}
	body, err := r.body()
	if err != nil {
		return err
	}
	containers, err := containersIn(body)
	if err != nil {
		return err
	}
	return s.checkContainers(containers)
}

func deletedContainers(body []byte) (names []string, _ error) {
	for line := range strings.Lines(string(body)) {
		line = strings.TrimSpace(line)
		name := firstSegment(unescape(line))
		if name == "" && line != "" {
			return nil, foreign("account, by the line", line)
		}
		names = append(names, name)
	}
	return names, nil
}

func extractedContainers(body []byte) (names []string, _ error) {
	archive := tar.NewReader(bytes.NewReader(body))
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return names, nil
		}
		if err != nil {
			return nil, errors.New("the containers in an archive that is not plain tar")
		}
		names = append(names, firstSegment(entry.Name))
	}
}

func segmentContainers(body []byte) (names []string, _ error) {
	var manifest []struct{ Path string }
	_ = json.Unmarshal(body, &manifest) // cases send invalid manifests, which name no more than can be decoded
	for _, segment := range manifest {
		names = append(names, firstSegment(segment.Path))
	}
	return names, nil
}
