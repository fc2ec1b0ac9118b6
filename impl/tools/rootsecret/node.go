package rootsecret

import (
	"context"
	"errors"
	"fmt"
	"path"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/middleware/all"
	"apus/impl/middleware/keymaster"
	"apus/impl/storage/secretusage"
	"apus/impl/tools"
	"apus/impl/tools/rootsecret/scan"
)

// scan runs "scan" or "rewrap".
func (c *command) scan(ctx context.Context, args []string, rewrap bool) (int, error) {
	o, err := c.scanOptions(ctx, args, rewrap)
	if err != nil {
		return exitError, err
	}
	node, err := c.loadNode(rewrap)
	if err == nil && c.switchUser != nil {
		err = c.switchUser(node.DeviceRoots())
	}
	if err != nil {
		return exitError, err
	}
	results, err := node.Run(ctx, o)
	if ctx.Err() != nil {
		err = errors.New("interrupted; the same command resumes")
	}
	if len(results) == 0 {
		return exitError, err
	}
	var total secretusage.Tally
	for _, r := range results {
		total.Add(r.Tally)
	}
	if c.json {
		err = errors.Join(err, c.printJSON(results))
	} else if err == nil {
		printResults(c.std.Out, results, total, rewrap)
	}
	switch {
	case err != nil:
		return exitError, err
	case total.Errors > 0:
		return exitError, fmt.Errorf("%d errors, so the counts are incomplete; correct them and run this command again", total.Errors)
	case c.hasSecret() && total.Secrets[c.secret].Total() > 0:
		return exitNeeded, nil
	}
	return exitOK, nil
}

func (c *command) scanOptions(ctx context.Context, args []string, rewrap bool) (o scan.Options, err error) {
	f, r, file := c.flags, &scan.Rewrap{}, ""
	list := f.BoolP("list", "l", false, "")
	f.IntVar(&o.Concurrency, "concurrency", 4, "")
	f.Float64Var(&o.FilesPerSecond, "files-per-second", 200, "")
	f.Float64Var(&o.RowsPerSecond, "rows-per-second", 10_000, "")
	f.Float64Var(&o.BytesPerSecond, "bytes-per-second", 50_000_000, "")
	if rewrap {
		f.StringVar(&file, "keymaster", "", "")
		f.StringArrayVar(&r.Fingerprints, "fingerprint", nil, "")
		f.BoolVar(&r.AllowOverflow, "allow-overflow", false, "")
		r.TooLarge = c.reportTooLarge
	}
	switch err := c.parse(args, rewrap); {
	case err != nil:
		return o, err
	case o.Concurrency < 1 || !(min(o.FilesPerSecond, o.RowsPerSecond, o.BytesPerSecond) >= 0):
		return o, errors.New("--concurrency must be at least 1, and rates must not be negative")
	case *list && (!c.hasSecret() || c.json):
		return o, errors.New("--list needs --secret or --default-secret, and excludes --json")
	case rewrap && file == "":
		return o, errors.New("rewrap needs --keymaster FILE, with the old secret and the active one")
	}
	if *list {
		o.Left = func(secret, file, name string) {
			if secret == c.secret {
				c.printing.Lock()
				defer c.printing.Unlock()
				fmt.Fprintf(c.std.Out, "%s %q\n", file, name)
			}
		}
	}
	if rewrap {
		o.Rewrap, r.From = r, c.secret
		r.Secrets, err = keymaster.Load(ctx, c.host, c.std.Abs(file), all.Keymasters())
	}
	return o, err
}

// tooLargeRemedy precedes the files that rewrap has left alone because their metadata would overflow.
const tooLargeRemedy = `apus root-secret: the files below keep the old secret. Their new metadata does not fit into extended
attributes, and Python Swift would quarantine them if it were stored elsewhere. Do one of these, and rewrap again:
  - Upload the objects again with less metadata, or delete them.
  - Allow larger attributes: "tune2fs -O ea_inode" on ext4.
  - If Python Swift will never read these devices, add --allow-overflow. That needs allow_metadata_overflow = true.
`

// reportTooLarge prints every such file, whereas the results have only the first few errors.
func (c *command) reportTooLarge(file, name string) {
	c.printing.Lock()
	defer c.printing.Unlock()
	if !c.explained {
		fmt.Fprint(c.std.Err, tooLargeRemedy)
		c.explained = true
	}
	fmt.Fprintf(c.std.Err, "%s %q\n", file, name)
}

func (c *command) loadNode(rewrap bool) (*scan.Node, error) {
	dirs := c.flags.Args()
	if len(dirs) == 0 {
		dirs = []string{defaultDir}
	}
	var files []string
	for _, dir := range dirs {
		for _, kind := range []daemon.Kind{daemon.ObjectServer, daemon.ContainerServer} {
			found, err := daemon.Files(c.host.FS, c.std.Abs(dir), kind)
			if err != nil {
				return nil, err
			}
			files = append(files, found...)
		}
	}
	if rewrap {
		c.warnAboutRsync(files)
	}
	return scan.Load(c.host, files)
}

// warnAboutRsync warns about each object-replicator that uses rsync. rsync reads a file's extended
// attributes by name and at different times, so it can mix those from before and after a rewrap.
func (c *command) warnAboutRsync(files []string) {
	const section = string(daemon.ObjectReplicator)
	for _, name := range files {
		file, err := config.Load(c.host.FS, name) // scan.Load reports the error
		if err == nil && file.Has(section) && file.Section(section).String("sync_method", "") == "rsync" {
			fmt.Fprintf(c.std.Err, "apus root-secret: warning: %s has sync_method = rsync. A file that is rewrapped while rsync sends it "+
				"can arrive with a wrong metadata checksum, and that copy is then quarantined. "+
				"Keep this node's object-replicator stopped during the rewrap, or restart it with sync_method = ssync.\n", name)
		}
	}
}

func (c *command) fingerprint(ctx context.Context, args []string) error {
	if err := tools.ParseOptions(c.flags, args); err != nil {
		return err
	}
	file, err := c.argument(path.Join(defaultDir, proxyConfig))
	if err != nil {
		return err
	}
	secrets, err := keymaster.Load(ctx, c.host, file, all.Keymasters())
	if err != nil {
		return err
	}
	for _, id := range secrets.IDs() {
		fingerprint, err := scan.Fingerprint(secrets, id)
		if err != nil {
			return err
		}
		note := ""
		if id == secrets.Active() {
			note = " (active)"
		}
		fmt.Fprintf(c.std.Out, "%s %s%s\n", fingerprint, secretusage.Name(id), note)
	}
	return nil
}
