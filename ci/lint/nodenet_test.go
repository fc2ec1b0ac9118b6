package lint

import (
	"go/ast"
	"go/parser"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// plainNetUsers lists the packages that may use Host.Net, with what they use it for.
var plainNetUsers = map[string]string{
	"impl/host":                  "it defines NodeNet",
	"impl/client/nodetls":        "it implements NodeNet",
	"impl/client/keystone":       "Keystone",
	"impl/client/oslomessaging":  "the message broker",
	"impl/client/target":         "the targets of event notifications",
	"impl/cluster/agent":         "its own listeners, joining, and checking that a port is open",
	"impl/container/syncer":      "the proxies of other clusters",
	"impl/daemon":                "listeners and metrics",
	"impl/iam":                   "OpenID providers",
	"impl/middleware":            "memcached, DNS and key servers",
	"impl/proxy":                 "the machine's addresses, to find the nearest replica",
	"impl/tools/clustercmd":      "checking that ports are free",
	"impl/tools/dispersion":      "the proxy",
	"impl/tools/kubernetesrings": "the Kubernetes API",
	"impl/tools/preflight":       "a copy of the host",
	"impl/tools/rootsecret":      "the proxies",
}

var (
	// nameResolvers use a network only to find the machine's own devices.
	nameResolvers = []string{"Local", "Served", "MayBeAlias", "Has"}
	// storageClients connect to storage servers on the network that they are given.
	storageClients = []string{"backend.New", "internalclient.NewRows"}
)

// TestStorageServersAreReachedThroughNodeNet finds connections that would bypass TLS between nodes.
func TestStorageServersAreReachedThroughNodeNet(t *testing.T) {
	for _, s := range parseModule(t) {
		if s.test || !inTree(s.dir, "impl") {
			continue
		}
		mayUse := false
		for dir := range plainNetUsers {
			mayUse = mayUse || inTree(s.dir, dir)
		}
		for _, use := range plainNetUses(s.file, mayUse) {
			t.Errorf("%s: connect to storage servers through Host.NodeNet; for other servers, add the package to plainNetUsers", fset.Position(use.Pos()))
		}
	}
}

// plainNetUses returns the uses of Host.Net that are not allowed. With mayUse, those are only the arguments of storageClients.
func plainNetUses(file *ast.File, mayUse bool) (found []ast.Node) {
	ast.Inspect(file, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || !slices.ContainsFunc(call.Args, isPlainNet) {
			if e, ok := n.(ast.Expr); ok && isPlainNet(e) && !mayUse {
				found = append(found, n)
			}
			return true
		}
		name := types.ExprString(call.Fun)
		if slices.Contains(storageClients, name) {
			found = append(found, n)
			return false
		}
		return !slices.Contains(nameResolvers, name[strings.LastIndex(name, ".")+1:])
	})
	return found
}

// isPlainNet reports whether an expression selects the field Net, as opposed to the type host.Net.
func isPlainNet(e ast.Expr) bool {
	sel, ok := e.(*ast.SelectorExpr)
	return ok && sel.Sel.Name == "Net" && types.ExprString(sel.X) != "host"
}

func TestPlainNetUses(t *testing.T) {
	for _, c := range []struct {
		code            string
		mayUse, allowed bool
	}{
		{"s.host.Net.Dial(ctx, addr)", false, false},
		{"s.host.Net.Dial(ctx, addr)", true, true},
		{"connect(h.Net)", false, false},
		{"backend.New(h.Net, cfg)", true, false},
		{"backend.New(h.NodeNet(), cfg)", false, true},
		{"machine.Local(h.Net, r)", false, true},
		{"new(host.Net)", false, true},
	} {
		file, err := parser.ParseFile(fset, "x.go", "package x; var _ = "+c.code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if found := plainNetUses(file, c.mayUse); (len(found) == 0) != c.allowed {
			t.Errorf("%+v: %d findings", c, len(found))
		}
	}
}
