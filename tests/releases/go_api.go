// Command go_api DIRECTORY prints the public API of the Go client there, for bindings.py.
package main

import (
	"encoding/json"
	"fmt"
	"go/build"
	"go/importer"
	"go/token"
	"go/types"
	"log"
	"os"
	"path/filepath"
	"strings"
)

const module = "example.org/flotilla"

// The generated package is missing here, because protos.py covers it.
var packages = []string{module, module + "/tuple", module + "/flotillatest"}

type facts map[string]string

// text leaves out the names of parameters, on which no caller depends.
func text(kind types.Type) string {
	signature, isFunction := kind.(*types.Signature)
	if !isFunction {
		written := types.TypeString(kind, (*types.Package).Name)
		return strings.ReplaceAll(written, "interface{}", "any")
	}
	var constraints []string
	for i := 0; i < signature.TypeParams().Len(); i++ {
		constraints = append(constraints, text(signature.TypeParams().At(i).Constraint()))
	}
	written := "func"
	if len(constraints) > 0 {
		written += "[" + strings.Join(constraints, ", ") + "]"
	}
	parameters := list(signature.Params())
	if signature.Variadic() {
		parameters += "..."
	}
	return fmt.Sprintf("%s(%s) (%s)", written, parameters, list(signature.Results()))
}

func list(variables *types.Tuple) string {
	var texts []string
	for i := 0; i < variables.Len(); i++ {
		texts = append(texts, text(variables.At(i).Type()))
	}
	return strings.Join(texts, ", ")
}

// noteFields includes those that an embedded struct promotes.
func (f facts) noteFields(name string, fields *types.Struct) {
	for i := 0; i < fields.NumFields(); i++ {
		field := fields.Field(i)
		if field.Exported() && !strings.HasPrefix(field.Name(), "XXX_") {
			f[name+"."+field.Name()] = text(field.Type())
		}
		if inner, isStruct := field.Type().Underlying().(*types.Struct); isStruct && field.Embedded() {
			f.noteFields(name, inner)
		}
	}
}

func (f facts) noteMethods(name string, receiver types.Type) {
	methods := types.NewMethodSet(receiver)
	for i := 0; i < methods.Len(); i++ {
		if method := methods.At(i).Obj(); method.Exported() {
			f[name+"."+method.Name()] = text(method.Type())
		}
	}
}

// isSealed says that no other package can implement the interface, so that it may gain methods.
func isSealed(methods *types.Interface) bool {
	for i := 0; i < methods.NumMethods(); i++ {
		if !methods.Method(i).Exported() {
			return true
		}
	}
	return false
}

func (f facts) noteType(name string, kind types.Type) {
	f[name] = "type " + text(kind.Underlying())
	switch shape := kind.Underlying().(type) {
	case *types.Struct:
		f[name] = "struct"
		f.noteFields(name, shape)
		if types.Comparable(kind) {
			f[name+" is comparable"] = "yes"
		}
	case *types.Interface:
		if isSealed(shape) {
			f[name] = "sealed interface"
		}
	}
	f.noteMethods(name, kind)
	f.noteMethods("*"+name, types.NewPointer(kind))
}

func (f facts) notePackage(loaded *types.Package) {
	for _, short := range loaded.Scope().Names() {
		if !token.IsExported(short) {
			continue
		}
		name := loaded.Name() + "." + short
		switch object := loaded.Scope().Lookup(short).(type) {
		case *types.TypeName:
			f.noteType(name, object.Type())
		case *types.Const:
			f[name] = "const " + text(object.Type()) + " = " + object.Val().ExactString()
		case *types.Var:
			f[name] = "var " + text(object.Type())
		default:
			f[name] = text(object.Type())
		}
	}
}

// observe puts the directory in front of the GOPATH, under the module's name.
func observe(directory string) (facts, error) {
	path, err := os.MkdirTemp("", "flotilla-go-api-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(path)
	link := filepath.Join(path, "src", module)
	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return nil, err
	}
	if err := os.Symlink(directory, link); err != nil {
		return nil, err
	}
	build.Default.GOPATH = path + string(filepath.ListSeparator) + build.Default.GOPATH
	build.Default.CgoEnabled = false
	sources := importer.ForCompiler(token.NewFileSet(), "source", nil)
	found := facts{}
	for _, name := range packages {
		loaded, err := sources.Import(name)
		if err != nil {
			return nil, err
		}
		found.notePackage(loaded)
	}
	return found, nil
}

func main() {
	if len(os.Args) != 2 || !filepath.IsAbs(os.Args[1]) {
		log.Fatal("usage: go_api DIRECTORY, as an absolute path")
	}
	found, err := observe(os.Args[1])
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(found)
	}
	if err != nil {
		log.Fatal(err)
	}
}
