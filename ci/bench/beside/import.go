package beside

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"apus/ci/bench/load"
)

// maxGrowth is how much more memory ten times the objects may take.
const maxGrowth = 1.25

// imports is one run of Import.
type imports struct {
	*load.Run
	other                     string
	small, large, concurrency int
	source                    *server
	destinations              int
}

// Import compares "apus import" with "rclone sync". Each round copies one bucket into a new "apus entrypoint".
func Import(r *load.Run) func(context.Context) error {
	b := &imports{Run: r}
	r.BinaryFlag()
	r.RoundFlags(3, time.Second)
	r.ProgramFlag(&b.other, "other", "", "binary of the source, which takes MinIO's command line; the default is apus")
	r.IntFlag(&b.small, "small", 20_000, clients+1, "objects of 4 KiB; memory is measured with ten times as many too")
	r.IntFlag(&b.large, "large", 16, 2, "objects of 64 MiB")
	r.IntFlag(&b.concurrency, "concurrency", 16, 1, "objects that are copied at once")
	return b.run
}

func (b *imports) run(ctx context.Context) error {
	b.source = &server{name: "source", command: []string{b.Binary, "entrypoint"}, drives: 1}
	if b.other != "" {
		b.source.command = []string{b.other}
	}
	if err := b.source.start(ctx, b.Run); err != nil {
		return err
	}
	table := load.NewTable("import | measured | target | verdict")
	defer fmt.Print(table)
	var memory int64
	for _, row := range []load.Row{{Op: load.Put, Size: 64 << 20, Clients: 1, MaxOps: b.large}, {Op: load.Put, Size: 4 << 10, Clients: clients, MaxOps: b.small}} {
		bucket, err := b.fill(ctx, row)
		if err != nil {
			return err
		}
		results, err := load.Alternate(b.Run, []string{bucket}, []string{"apus", "rclone"}, func(bucket, tool string) (load.Sample, error) {
			took, peak, err := b.copy(ctx, tool, bucket)
			if tool == "apus" {
				memory = peak
			}
			return load.Sample{PerSec: float64(row.MaxOps) / took.Seconds()}, err
		})
		if err != nil {
			return err
		}
		own, rclone := results[0][0].Median().PerSec, results[0][1].Median().PerSec
		table.Add("objects of "+row.SizeName()+" per second", own)
		table.Add("÷ rclone sync", own/rclone, "1", b.Target("rate", own >= rclone))
	}
	bucket, err := b.fill(ctx, load.Row{Op: load.Put, Size: 100, Clients: clients, MaxOps: 10 * b.small})
	if err != nil {
		return err
	}
	_, peak, err := b.copy(ctx, "apus", bucket)
	table.Add(fmt.Sprintf("peak memory with %d objects, MiB", b.small), float64(memory)/(1<<20))
	table.Add("with ten times as many ÷ that", load.Ratio(peak, memory), fmt.Sprint(maxGrowth), b.Target("memory", load.Ratio(peak, memory) <= maxGrowth))
	return err
}

// fill creates a bucket of the source with the objects of a row.
func (b *imports) fill(ctx context.Context, row load.Row) (bucket string, err error) {
	e := *b.source.endpoint
	e.Container, row.MaxOps = fmt.Sprint("size-", row.Size), row.MaxOps-row.Clients // each client's first PUT is extra
	if err = e.Prepare(ctx, []load.Row{row}); err == nil {
		_, err = e.Measure(ctx, row, time.Hour)
	}
	return e.Container, err
}

// copy runs a tool, and returns its duration and its peak memory.
func (b *imports) copy(ctx context.Context, tool, bucket string) (took time.Duration, peak int64, err error) {
	b.destinations++
	to := &server{name: fmt.Sprint("destination", b.destinations, "-"), command: []string{b.Binary, "entrypoint"}, drives: 1}
	if err := to.start(ctx, b.Run); err != nil {
		return 0, 0, err
	}
	defer to.SignalTree(syscall.SIGSTOP) // its daemons would slow the later rounds
	from, keys, n := "http://"+b.source.endpoint.Host, to.endpoint.S3, fmt.Sprint(b.concurrency)
	cmd := exec.CommandContext(ctx, b.Binary, "import", from, bucket, "--endpoint", "http://"+to.endpoint.Host, "--concurrency", n)
	if tool == "rclone" {
		remote := func(url string) string {
			return fmt.Sprintf(":s3,provider=Minio,env_auth=true,endpoint='%s':%s", url, bucket)
		}
		cmd = exec.CommandContext(ctx, "rclone", "sync", remote(from), remote("http://"+to.endpoint.Host), "--transfers", n, "--checkers", n, "--config", os.DevNull)
	}
	cmd.Env = []string{
		"HOME=" + b.Dir, "AWS_ACCESS_KEY_ID=" + keys.AccessKey, "AWS_SECRET_ACCESS_KEY=" + keys.SecretKey,
		"SOURCE_ACCESS_KEY_ID=" + keys.AccessKey, "SOURCE_SECRET_ACCESS_KEY=" + keys.SecretKey,
	}
	if err := b.Sync(); err != nil {
		return 0, 0, err
	}
	begun := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, 0, fmt.Errorf("%s: %w: %s", tool, err, out)
	}
	return time.Since(begun), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10, nil
}
