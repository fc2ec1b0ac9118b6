package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestProcedures carries out the manual's procedures on a cluster of three machines, and reads all data back after each.
// The commands and their output come from the pages; the test supplies the accidents, and the steps that are prose.
func TestProcedures(t *testing.T) {
	dir := os.Getenv("CLUSTER_PACKAGES")
	if dir == "" {
		t.Skip("run by make procedures-test")
	}
	c := &managed{site: newSite(t, dir, 7)}
	defer c.hold()
	c.firstUpload()
	c.shortenIntervals()
	c.load = c.newLoad(c.stores[0]) // this one stays in the cluster
	c.load.writeObject()
	for _, procedure := range []func(){c.rollOut, c.changeDisk, c.backUpData, c.restoreConfiguration, c.replaceMachine, c.lockOutThief, c.recoverQuorum} {
		procedure()
		c.load.requireService(0)
		c.load.readBack()
	}
}

func (c *managed) rollOut() {
	c.follow("upgrades.md", "Rolling upgrade", func(r *reader) {
		r.means("./apus_*.deb", "--reinstall /apus.deb")
		wait, install := r.take(1)[0], r.take(2)[0]
		for _, m := range c.stores[:3] {
			install.Prompt = m.name + "#"
			r.perform(wait)
			r.perform(install)
		}
		r.perform(wait)
		r.steps(4)
	})
}

func (c *managed) changeDisk() {
	m := c.stores[1]
	shutDown(c.t, m.openDisk("d1"))
	c.load.writeObject()
	m.await("UNUSABLE")
	c.follow("disks.md", "A disk has failed", func(r *reader) {
		r.means("sdb", "d1")
		r.steps(1)
		r.take(2) // the machines have no block devices of their own to format
		m.plugIn("d1")
		r.steps(3, 4)
	})
	require.NotZero(c.t, m.objects("d1"))
}

func (c *managed) backUpData() {
	backup := c.t.TempDir()
	c.follow("recovery.md", "Back up the data", func(r *reader) {
		r.means("/backup", backup)
		r.means("photos", bucket)
		for _, option := range []string{"TYPE=s3", "PROVIDER=Other", "ENDPOINT=" + c.stores[0].endpoint(), "ACCESS_KEY_ID=" + c.user, "SECRET_ACCESS_KEY=" + c.key} {
			r.environment = append(r.environment, "RCLONE_CONFIG_STORE_"+option)
		}
		r.steps(1, 2)
	})
	copies, err := filepath.Glob(filepath.Join(backup, "*", "later-*"))
	require.NoError(c.t, err)
	require.Len(c.t, copies, len(c.load.acknowledged))
}

func (c *managed) restoreConfiguration() {
	first, safe := c.stores[0], c.t.TempDir()
	first.settle()
	c.follow("recovery.md", "Back up the configuration", func(r *reader) { r.steps(1) })
	command(c.t, "cp", "-r", first.path("root/backup"), safe)

	c.follow("recovery.md", "Restoring the configuration", func(r *reader) {
		for _, m := range c.stores[:3] {
			m.powerOff()
		}
		for _, m := range c.stores[:3] {
			m.installSystem()
			m.sh("dpkg -i /apus.deb")
		}
		command(c.t, "cp", "-r", filepath.Join(safe, "backup"), first.path("root"))
		r.means("apus1-…", c.find(`apus1-\S+`, r.steps(2, 3))[0])
		join := r.take(4)[0]
		for _, m := range c.stores[1:3] {
			join.Prompt, join.Output[0] = m.name+"#", m.name+" "+strings.SplitN(join.Output[0], " ", 2)[1]
			r.perform(join)
		}
	})
	first.settle()
	c.shortenSteps()
}

// add makes a spare machine join.
func (c *managed) add(m *store) {
	m.sh("dpkg -i /apus.deb")
	m.sh(c.find(`apus cluster join .*`, c.stores[0].sh("apus cluster token"))[0] + " --yes")
}

func (c *managed) replaceMachine() {
	c.stores[2].powerOff()
	c.rebuild(c.stores[2], c.stores[3])
}

func (c *managed) rebuild(lost, spare *store) {
	c.stores[0].await(`(?s)leader`)
	c.follow("disks.md", "A machine has failed", func(r *reader) {
		r.means("store3", lost.name)
		c.add(spare)
		r.steps(3, 4)
	})
	c.stores[0].requireMachines(c.stores[0], c.stores[1], spare)
}

func (c *managed) lockOutThief() {
	const newKey, lockOutTime = "a-key-that-the-thief-lacks", 10 * time.Second // the manual says that it "takes seconds"
	first, stolen := c.stores[0], c.stores[3]
	first.sh("apus user add ann --bucket " + bucket)
	c.follow("recovery.md", "A machine was stolen", func(r *reader) {
		r.means("store3", stolen.name)
		r.means("NEW_KEY", newKey)
		r.means("OLD_SECRET", c.find(`(?m)^secrets = (\S+)`, first.sh("apus cluster config proxy-server"))[1])
		r.steps(1, 2, 3)
	})
	time.Sleep(lockOutTime)
	c.requireRefusal(stolen.certificate(), c.stores[:2])
	stolen.powerOff()
	c.rebuild(stolen, c.stores[4])
	_, err := c.load.request(first, "GET", "", "")
	require.ErrorContains(c.t, err, "403", "the old key")
	c.key = newKey
	first.sh("apus user account list")
	require.Contains(c.t, first.sh("apus user list --json"), "ann")
	old := c.find(`(?m)^(\S+) +ann `, first.sh("apus key list --account admin"))[1]
	require.NotContains(c.t, first.sh("apus key create ann && apus key delete ann "+old+" >/dev/null && apus key list"), old)
}

func (c *managed) recoverQuorum() {
	first := c.stores[0]
	first.sh("apus health --wait 5m --fresh") // or the last writes could be among those that the procedure gives up
	c.stores[1].powerOff()
	c.stores[4].powerOff()
	first.await("the agents have no leader")
	c.follow("recovery.md", "The quorum is lost", func(r *reader) {
		r.means("store3", c.stores[4].name)
		r.interrupt(1)
		c.shortenSteps()
		c.add(c.stores[5])
		c.add(c.stores[6])
		r.steps(4)
	})
	first.settle()
	first.requireMachines(first, c.stores[5], c.stores[6])
}
