package load

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

// Profile saves CPU profiles of the given length, all starting now. hosts maps each file to the
// address of a proxy that has the xprofile filter.
func Profile(hosts map[string]string, length time.Duration) error {
	var group errgroup.Group
	for file, host := range hosts {
		group.Go(func() error {
			return download(fmt.Sprintf("http://%s/__profile__/profile?seconds=%g", host, length.Seconds()), file)
		})
	}
	return group.Wait()
}

func download(url, file string) error {
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // ignores HTTP_PROXY
	resp, err := direct.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	} else if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", url, resp.Status, body)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, body, 0o644)
}
