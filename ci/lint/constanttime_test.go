package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"testing"
)

// Timing differences are too small to measure reliably in a test, so this one
// checks that the functions which compare secrets use a constant-time primitive.
func TestSecretsAreComparedInConstantTime(t *testing.T) {
	for _, c := range []struct{ file, function string }{
		{"impl/middleware/tempurl/sign/sign.go", "Matches"},
		{"impl/s3/signature/signature.go", "equal"},
		{"impl/iam/caller.go", "sameSecret"},
		{"impl/middleware/tempauth/users.go", "checkKey"},
		{"impl/middleware/tempauth/authorize.go", "bySyncKey"},
		{"impl/middleware/keystoneauth/decide.go", "accessOf"},
		{"impl/middleware/authtoken/protection.go", "open"},
		{"impl/middleware/containersync/containersync.go", "verifySignature"},
		{"impl/proxy/serve_info.go", "infoAccess"},
	} {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("../..", c.file), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); !ok || fn.Name.Name != c.function {
				continue
			}
			for node := range ast.Preorder(decl) {
				if call, ok := node.(*ast.CallExpr); ok {
					name := types.ExprString(call.Fun)
					found = found || name == "hmac.Equal" || name == "subtle.ConstantTimeCompare"
				}
			}
		}
		if !found {
			t.Errorf("%s: %s does not call hmac.Equal or subtle.ConstantTimeCompare", c.file, c.function)
		}
	}
}
