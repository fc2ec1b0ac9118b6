//go:build linux && !portable

package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"apus/cmd/internal/terminal"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
	"apus/impl/tools"
	"apus/impl/tools/accountaudit"
	"apus/impl/tools/accountinfo"
	"apus/impl/tools/clustercmd"
	"apus/impl/tools/containerdeleter"
	"apus/impl/tools/containerinfo"
	"apus/impl/tools/devicelabel"
	"apus/impl/tools/dispersion"
	"apus/impl/tools/driveaudit"
	"apus/impl/tools/formsignature"
	"apus/impl/tools/getnodes"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/kubernetesrings"
	"apus/impl/tools/manageshardranges"
	"apus/impl/tools/objectinfo"
	"apus/impl/tools/objectrelinker"
	"apus/impl/tools/oldies"
	"apus/impl/tools/orphans"
	"apus/impl/tools/overflow"
	"apus/impl/tools/partitionpower"
	"apus/impl/tools/preflight"
	"apus/impl/tools/recon"
	"apus/impl/tools/reconcilerenqueue"
	"apus/impl/tools/reconcron"
	"apus/impl/tools/reload"
	"apus/impl/tools/ringbuilder"
	"apus/impl/tools/ringbuilderanalyzer"
	"apus/impl/tools/ringcomposer"
	"apus/impl/tools/rootsecret"
	"apus/impl/tools/s3parts"
	"apus/impl/tools/swiftconfig"
	"apus/impl/tools/swiftinit"
)

// tool is one of Swift's operator tools. It parses its own arguments, because
// scripts depend on the grammar that the tool always had.
type tool struct {
	name, short, example string
	run                  tools.Tool
}

// operatorTools lists the tools, by name.
var operatorTools = []tool{
	{"account-audit", "Compare the replicas of accounts, containers and objects",
		"  swift-account-audit AUTH_test/container", accountaudit.Run},
	{"account-info", "Show the metadata and statistics of an account database",
		"  swift-account-info HASH.db", accountinfo.Run},
	{"cluster", "Set up and change a cluster that manages its own rings, configuration and certificates",
		"  apus cluster init /srv/node/*\n  apus cluster status", clustercmd.Command(thisMachine{})},
	{"config", "Show a server's effective configuration",
		"  swift-config object-server", noGracefulStop(swiftconfig.Run)},
	{"container-deleter", "Queue a container's objects for deletion by the object-expirer",
		"  swift-container-deleter AUTH_test container --prefix old/", containerdeleter.Run},
	{"container-info", "Show the metadata and statistics of a container database",
		"  swift-container-info -v HASH.db", containerinfo.Run},
	{"dispersion-populate", "Create sample containers and objects for dispersion-report",
		"  swift-dispersion-populate /etc/swift/dispersion.conf", dispersion.Populate},
	{"dispersion-report", "Report how many replicas of the dispersion samples exist",
		"  swift-dispersion-report -j", dispersion.Report},
	{"drive-audit", "Unmount devices that have errors in the kernel log",
		"  swift-drive-audit /etc/swift/drive-audit.conf", driveaudit.Run},
	{"form-signature", "Compute the signature for a form upload",
		"  swift-form-signature /v1/AUTH_test/photos '' 5000000 10 3600 KEY", noGracefulStop(formsignature.Run)},
	{"get-nodes", "Show the devices responsible for an item or a partition",
		"  swift-get-nodes /etc/swift/object.ring.gz AUTH_test container object", noGracefulStop(getnodes.Run)},
	{"health", "Report whether all data is fully replicated and served, and the free space",
		"  apus health --since 12h /etc/swift", healthreport.Run},
	{"init", "Start, stop and reload daemons",
		"  swift-init main start\n  swift-init proxy reload-seamless", swiftinit.Run},
	{"kubernetes-rings", "Build and update the rings of the Helm chart in a ConfigMap",
		"  apus kubernetes-rings --help", kubernetesrings.Run},
	{"label", "Show why a device is out of service, or put it back",
		"  apus label /srv/node/sdb\n  apus label --accept /srv/node/sdb", devicelabel.Command(becomeDataOwner)},
	{"manage-shard-ranges", "Inspect, create, compact and repair the shard ranges of a container",
		"  swift-manage-shard-ranges HASH.db find_and_replace 500000 --enable", manageshardranges.Run},
	{"object-info", "Show the metadata of an object file and check its content",
		"  swift-object-info 1500000000.00000.data", noGracefulStop(objectinfo.Run)},
	{"object-relinker", "Relink and clean up a node's objects for a partition power increase",
		"  swift-object-relinker relink /etc/swift/object-server.conf", objectrelinker.Command(becomeUserOrDataOwner)},
	{"oldies", "List long-running daemons",
		"  swift-oldies --age 48", noGracefulStop(oldies.Run)},
	{"orphans", "List or signal daemons that have no PID file",
		"  swift-orphans --age 2 --kill TERM", noGracefulStop(orphans.Run)},
	{"overflow", "Count and convert object files whose metadata Python Swift cannot read",
		"  apus overflow --convert /srv/node", overflow.Run},
	{"partition-power", "Report the progress of a partition power increase and whether the next step is safe",
		"  apus partition-power --proxies-checked /etc/swift", partitionpower.Run},
	{"preflight", "Check whether this machine can migrate from Python Swift",
		"  apus preflight /etc/swift", preflight.Run},
	{"recon", "Query the storage nodes for status and statistics",
		"  swift-recon --all", recon.Run},
	{"recon-cron", "Count async pendings for swift-recon",
		"  swift-recon-cron /etc/swift/object-server.conf", reconcron.Run},
	{"reconciler-enqueue", "Queue a misplaced object for the container-reconciler",
		"  swift-reconciler-enqueue 1 /AUTH_test/container/object 1500000000.00000", reconcilerenqueue.Run},
	{"reload", "Check a server's configuration and reload it seamlessly",
		"  swift-reload 1234", reload.Run},
	{"repair-voters", "Give new voters to partitions that have lost their quorum",
		"  apus repair-voters --dry-run\n  apus repair-voters /etc/swift", healthreport.RepairVoters},
	{"ring-builder", "Build and modify rings",
		"  swift-ring-builder object.builder create 10 3 1", noGracefulStop(ringbuilder.Run)},
	{"ring-builder-analyzer", "Simulate ring changes and report how the ring converges",
		"  swift-ring-builder-analyzer scenario.json", ringbuilderanalyzer.Run},
	{"ring-builder-safe", "Run ring-builder under a lock",
		"  swift-ring-builder-safe object.builder rebalance", noGracefulStop(ringbuilder.RunSafe)},
	{"ring-composer", "Compose one ring from several builders",
		"  swift-ring-composer all.composite compose r1.builder r2.builder --output object.ring.gz", noGracefulStop(ringcomposer.Run)},
	{"root-secret", "Count and rewrap the data that depends on an encryption root secret",
		"  apus root-secret rewrap --secret 2025 --keymaster /run/keymaster.conf\n  apus root-secret status --secret 2025 --proxy http://10.0.0.1:8080",
		rootsecret.Command(becomeDataOwner)},
	{"s3-parts", "Report and delete orphaned parts of S3 multipart uploads",
		"  apus s3-parts AUTH_test\n  apus s3-parts --remove AUTH_test photos", s3parts.Run},
}

// noGracefulStop wraps a tool that has nothing to clean up, so that a signal terminates it
// immediately.
func noGracefulStop(run tools.Tool) tools.Tool {
	return func(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
		resetSignals()
		return run(ctx, h, args, std)
	}
}

// resetSignals makes the next SIGTERM or SIGINT terminate the process.
func resetSignals() { signal.Reset(syscall.SIGTERM, syscall.SIGINT) }

func toolCommand(t tool) *cobra.Command {
	return &cobra.Command{
		Use: t.name, Short: t.short, Example: t.example,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Equal(args, []string{"--version"}) {
				fmt.Println(cmd.Name(), "version", cmd.Version)
				return nil
			}
			dir, err := os.Getwd()
			if err != nil {
				return err
			}
			defer context.AfterFunc(cmd.Context(), resetSignals)() // a tool may be slow to react to the first signal
			out := &logs.Outputs{Console: os.Stderr}
			switch t.name {
			case "drive-audit", // run by cron, which mails anything that is printed
				"object-relinker",               // its section configures its log
				"container-deleter", "s3-parts": // their internal proxy logs its requests
				out.Sockets = real.LogSockets{}
			}
			defer out.Close()
			h := real.New("localhost", out.Logger(t.name))
			text := &errorTrackingWriter{Writer: terminal.Safe(os.Stdout)}
			std := tools.Std{Dir: dir, In: os.Stdin, Out: text, Err: terminal.Safe(os.Stderr), SwitchUser: becomeDatabaseOwner}
			if code := t.run(cmd.Context(), h, args, std); code != 0 {
				return silentExit(code)
			}
			if err := text.failed.Load(); err != nil {
				return *err
			}
			return nil
		},
	}
}
