package planted

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// faultVariable is the environment variable with the name of the fault that is on.
const faultVariable = "PLANTED_FAULT"

var errNoFunction = errors.New("a fault can only change existing functions; change a constant where it is used")

// writeOverlay writes source files that contain all faults to dir, and returns the path of a file for "go test -overlay".
func writeOverlay(dir string, faults []Fault) (string, error) {
	files, names := map[string]*sourceFile{}, map[string]bool{"": true}
	for _, f := range faults {
		if names[f.Name] {
			return "", fmt.Errorf("planted fault %q needs a name of its own", f.Name)
		}
		names[f.Name] = true
		if err := f.plant(files); err != nil {
			return "", fmt.Errorf("planted fault %q: %w", f.Name, err)
		}
	}
	texts, replace := map[string]string{}, map[string]string{}
	for path, file := range files {
		texts[path] = file.String()
		texts[filepath.Join(filepath.Dir(path), "plantedfault.go")] = fmt.Sprintf(`package %s; import "os"; var plantedFault = os.Getenv(%q)`, file.Name, faultVariable)
	}
	for path, text := range texts {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, cmp.Or(err, os.WriteFile(overlay, list, 0o644))
}

// plant adds f to files, whose keys are absolute paths. It reads the files that are missing.
func (f Fault) plant(files map[string]*sourceFile) error {
	changed := map[string]string{}
	for _, c := range f.Changes {
		path, err := filepath.Abs(c[0])
		if err == nil && files[path] == nil {
			files[path], err = readSource(path)
		}
		if err != nil {
			return err
		}
		text := cmp.Or(changed[path], files[path].text)
		if n := strings.Count(text, c[1]); n != 1 {
			return fmt.Errorf("%s contains %q %d times, want once; update the fault to match the source", c[0], c[1], n)
		}
		changed[path] = strings.Replace(text, c[1], c[2], 1)
	}
	for path, text := range changed {
		if err := files[path].addVariant(f.Name, text); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

// A sourceFile is a Go file with additions that keep its line numbers. A function that a fault changes gets a faulty copy at
// the end of the file, and a new first statement:
//
//	if plantedFault == "the fault's name" { return r.readPlanted0(offset) }
type sourceFile struct {
	*ast.File
	text    string
	inserts map[token.Pos]string
	copies  []string
}

func readSource(path string) (*sourceFile, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseSource(string(text))
}

func parseSource(text string) (*sourceFile, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	return &sourceFile{File: file, text: text, inserts: map[token.Pos]string{}}, err
}

func (s *sourceFile) between(start, end token.Pos) string {
	return s.text[start-s.FileStart : end-s.FileStart]
}

// addVariant adds the functions that differ in text, which is the whole file with one fault.
func (s *sourceFile) addVariant(fault, text string) error {
	variant, err := parseSource(text)
	if err != nil {
		return err
	}
	if len(variant.Decls) != len(s.Decls) {
		return errNoFunction
	}
	for i, d := range s.Decls {
		v := variant.Decls[i]
		if s.between(d.Pos(), d.End()) == variant.between(v.Pos(), v.End()) {
			continue
		}
		original, _ := d.(*ast.FuncDecl)
		faulty, _ := v.(*ast.FuncDecl)
		if original == nil || faulty == nil {
			return errNoFunction
		}
		name := fmt.Sprint(original.Name, "Planted", len(s.copies))
		s.copies = append(s.copies, variant.between(v.Pos(), faulty.Name.Pos())+name+variant.between(faulty.Name.End(), v.End()))
		s.inserts[original.Body.Lbrace+1] += fmt.Sprintf("if plantedFault == %q { %s };", fault, s.forward(original, name))
	}
	return nil
}

// forward returns the statements with which fn passes its call on to the function or method with the given name.
func (s *sourceFile) forward(fn *ast.FuncDecl, name string) string {
	if fn.Recv != nil {
		name = s.arguments(fn.Recv) + "." + name
	}
	if fn.Type.TypeParams != nil {
		name += "[" + s.arguments(fn.Type.TypeParams) + "]"
	}
	call := name + "(" + s.arguments(fn.Type.Params) + ")"
	if fn.Type.Results == nil {
		return call + "; return"
	}
	return "return " + call
}

// arguments returns a list of parameters as the arguments of a call. It names those that are unnamed or blank.
func (s *sourceFile) arguments(parameters *ast.FieldList) string {
	var names []string
	for _, field := range parameters.List {
		if field.Names == nil {
			s.inserts[field.Pos()] = fmt.Sprintf("planted%d ", field.Pos())
			names = append(names, s.inserts[field.Pos()])
		}
		for _, id := range field.Names {
			if id.Name == "_" {
				s.inserts[id.Pos()] = fmt.Sprintf("planted%d", id.Pos())
			}
			names = append(names, s.inserts[id.Pos()]+id.Name)
		}
		if _, variadic := field.Type.(*ast.Ellipsis); variadic {
			names[len(names)-1] += "..."
		}
	}
	return strings.Join(names, ", ")
}

// String returns the text with all additions.
func (s *sourceFile) String() string {
	var b strings.Builder
	for i := range len(s.text) {
		b.WriteString(s.inserts[s.FileStart+token.Pos(i)])
		b.WriteByte(s.text[i])
	}
	return b.String() + "\n" + strings.Join(s.copies, "\n")
}
