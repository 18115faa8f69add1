package docs_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// source holds the syntax and the types of the packages that the commands import.
// It type-checks a package at its first use, and takes the imports from the build cache.
type source struct {
	t        *testing.T
	module   string
	packages map[string]*sourcePackage // by import path
	fset     *token.FileSet
	importer types.Importer
}

// sourcePackage is a package. The exported fields come from go list.
type sourcePackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
	Module                  struct {
		Path string
		Main bool
	}

	files     []*ast.File
	info      *types.Info
	functions map[string]*ast.FuncDecl // by [types.Func.FullName]
}

func (p *sourcePackage) isOwn() bool { return p.Module.Main }

// relativePath returns the directory of the package below the root of its module.
func (p *sourcePackage) relativePath() string {
	return strings.TrimPrefix(p.ImportPath, p.Module.Path+"/")
}

// stringValue returns the value of a constant string, or "" for any other expression.
func (p *sourcePackage) stringValue(e ast.Expr) string {
	value := p.info.Types[e].Value
	if value == nil || value.Kind() != constant.String {
		return ""
	}
	return constant.StringVal(value)
}

// literals returns the composite literals in the syntax tree n.
func literals(n ast.Node) (list []*ast.CompositeLit) {
	for n := range ast.Preorder(n) {
		if literal, ok := n.(*ast.CompositeLit); ok {
			list = append(list, literal)
		}
	}
	return list
}

func loadSource(t *testing.T) *source {
	var stderr strings.Builder
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles,Module", "../../internal/rootcmd")
	list.Stderr = &stderr
	out, err := list.Output()
	require.NoError(t, err, stderr.String())

	s := &source{t: t, packages: map[string]*sourcePackage{}, fset: token.NewFileSet()}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := &sourcePackage{}
		require.NoError(t, decoder.Decode(p))
		s.packages[p.ImportPath] = p
		if p.isOwn() {
			s.module = p.Module.Path
		}
	}
	s.importer = importer.ForCompiler(s.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(s.packages[path].Export) })
	return s
}

// load returns the type-checked package in a directory below the root of the module.
func (s *source) load(dir string) *sourcePackage {
	p := s.packages[s.module+"/"+dir]
	require.NotNil(s.t, p, "the commands do not import %s", dir)
	if p.info != nil {
		return p
	}
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(s.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		require.NoError(s.t, err)
		p.files = append(p.files, file)
	}
	p.info = &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
	}
	_, err := (&types.Config{Importer: s.importer}).Check(p.ImportPath, s.fset, p.files, p.info)
	require.NoError(s.t, err)

	p.functions = map[string]*ast.FuncDecl{}
	for _, file := range p.files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				p.functions[p.info.Defs[f.Name].(*types.Func).FullName()] = f
			}
		}
	}
	return p
}

// dirOf returns the directory that declares an object, or the import path for an object of another module.
func (s *source) dirOf(object types.Object) string {
	if object.Pkg() == nil {
		return ""
	}
	return strings.TrimPrefix(object.Pkg().Path(), s.module+"/")
}

// declarationOf returns the declaration of a function. It is nil for an interface method and outside the module.
func (s *source) declarationOf(f *types.Func) (*sourcePackage, *ast.FuncDecl) {
	if f.Pkg() == nil || !s.packages[f.Pkg().Path()].isOwn() {
		return nil, nil
	}
	p := s.load(s.dirOf(f))
	return p, p.functions[f.Origin().FullName()]
}

// callee returns the function or method that a call names, or nil.
func (p *sourcePackage) callee(call *ast.CallExpr) *types.Func {
	name, _ := call.Fun.(*ast.Ident)
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		name = selector.Sel
	}
	f, _ := p.info.Uses[name].(*types.Func)
	return f
}
