package aio

import (
	"strconv"

	"apus/impl/config"
	"apus/impl/config/defaults"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/storage/ballast"
)

// An existing directory gets the defaults that need no decision, unless its files set these options.

// addMissingDefaults adds them to the text of the proxy's configuration.
func (c *Config) addMissingDefaults(hfs host.FS, text string) (string, error) {
	file, err := config.Load(hfs, c.etc(proxyConf))
	if err != nil {
		return "", err
	}
	missing, err := defaults.MissingInPipeline(file)
	for _, o := range missing.Without(c.profile().Omitted()...) {
		text, _ = sectionEdit{section: "[" + o.Section + "]", set: []string{o.Line()}}.apply(text) // a filter that is named by its egg has no section
	}
	return text, err
}

// missingDefaults returns them for a daemon of a storage node.
func (c *Config) missingDefaults(kind daemon.Kind) map[string]string {
	options := map[string]string{}
	isOfSingleNode := c.Nodes == 1 && kind.HasDevices()
	if c.Dir == "" || !isOfSingleNode && kind != daemon.ObjectExpirer {
		return options
	}
	file, err := config.Load(disk(), c.etc(nodeName(0)+"/"+string(kind.Home())+".conf"))
	if err != nil { // the daemon reports it
		return options
	}
	own := file.Section(string(kind))
	for _, o := range defaults.Missing(string(kind), own) {
		options[o.Name] = o.Value
	}
	if !isOfSingleNode {
		return options
	}
	if file.Section("app:"+string(kind.Server())).String("ballast_mb", "") == "" { // packing tombstones needs it in any policy
		options["ballast_mb"] = strconv.Itoa(ballast.DefaultLimit >> 20)
	}
	if kind == daemon.ObjectUpdater && own.String("interval", "") == "" { // no other replica has the rows
		options["interval"] = "15"
	}
	return options
}
