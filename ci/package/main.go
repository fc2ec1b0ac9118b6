// Command package creates the file tree of an installation, or packs it into an image:
//
//	package install --bin bin --root / --prefix /usr/local   as "make install" does
//	package image --bin bin --out apus.tar                   a container image
//
// If the programs are for another architecture, NATIVE_BIN names a directory with this machine's, which write
// the manual pages, and ARCH names theirs.
//
// nfpm builds the .deb and .rpm from the same tree, using the .yaml files in this directory.
package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

func main() {
	root := &cobra.Command{Use: "package", Short: "Install apus or build a container image", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(installCommand(), imageCommand())
	if err := root.Execute(); err != nil {
		fmt.Fprintln(os.Stderr, "package:", err)
		os.Exit(1)
	}
}

func installCommand() *cobra.Command {
	l := layout{}
	testing := false
	cmd := &cobra.Command{
		Use: "install", Short: "Install programs, units, manual pages and samples under a directory", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if testing {
				return l.installTesting()
			}
			return l.install()
		},
	}
	f := cmd.Flags()
	f.StringVar(&l.bin, "bin", "bin", "directory that contains the built programs")
	f.StringVar(&l.sim, "sim", "", "directory that contains apus-sim, if different from --bin")
	f.StringVar(&l.root, "root", "/", "root directory to install under, like DESTDIR")
	f.StringVar(&l.prefix, "prefix", "/usr/local", "installation prefix, interpreted under --root")
	f.StringVar(&l.units, "units", "", "directory for systemd units; defaults to lib/systemd/system under --prefix")
	f.BoolVar(&testing, "testing", false, "install apus-sim and apus-conform instead of the daemons")
	return cmd
}

func imageCommand() *cobra.Command {
	var m image
	cmd := &cobra.Command{
		Use: "image", Short: "Build a container image, without an engine or a registry", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return m.write() },
	}
	f := cmd.Flags()
	f.StringVar(&m.bin, "bin", "bin", "directory that contains the built program")
	f.StringVar(&m.out, "out", "apus.tar", "archive to write")
	f.StringVar(&m.version, "version", "latest", "image tag")
	f.StringVar(&m.certificates, "certificates", "", "directory of CA certificates (*.crt) to trust")
	f.StringVar(&m.busybox, "busybox", "", "static BusyBox to add as the shell; the image then has no entry point")
	f.StringArrayVar(&m.programs, "program", nil, "program to add to /usr/bin, with its shared libraries; may be repeated")
	f.StringArrayVar(&m.notices, "notice", nil, "copyright file to add under its own path; may be repeated")
	return cmd
}
