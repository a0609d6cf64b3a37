package decode

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/textfile"
)

// A protoLoader reads .proto files and descriptor sets, and finds their imports.
type protoLoader struct {
	files   *schemaFiles
	byFile  map[string]*protoSource // .proto files, by fileIdentity
	fromSet map[string]*protoSource // the files of all descriptor sets, by import path
}

// loadProtoFiles returns the messages of the given .proto files and descriptor sets, including nested messages.
func loadProtoFiles(files *schemaFiles) ([]fileSchema, error) {
	l := &protoLoader{files: files, byFile: map[string]*protoSource{}, fromSet: map[string]*protoSource{}}
	var sources []*protoSource
	var paths []string // of the file that contains each source
	for _, path := range files.descriptorSets {
		set, err := l.readDescriptorSet(path)
		if err != nil {
			return nil, err
		}
		sources, paths = append(sources, set...), append(paths, slices.Repeat([]string{path}, len(set))...)
	}
	for _, path := range files.proto {
		source, err := l.read(path)
		if err != nil {
			return nil, err
		}
		sources, paths = append(sources, source), append(paths, path)
	}

	var linker protoLinker
	var schemas []fileSchema
	payloads := map[protoreflect.FullName]*protoMessage{} // nil for a name with several definitions
	definitions := map[protoreflect.FullName]string{}
	fingerprints := map[protoreflect.FileDescriptor]string{}
	for i, source := range sources {
		if source.file.GetPackage() == "google.protobuf" { // a copy of a well-known file
			continue
		}
		file, err := linker.link(source)
		if err != nil {
			return nil, err
		}
		definition := fingerprint(file.FileDescriptor, fingerprints)
		_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error {
			if d, ok := d.(protoreflect.MessageDescriptor); ok && !d.IsMapEntry() {
				m := &protoMessage{descriptor: d, file: file, others: payloads}
				schemas = append(schemas, fileSchema{"protobuf", string(d.FullName()), paths[i], definition, m})
				if previous, ok := definitions[d.FullName()]; ok && previous != definition {
					payloads[d.FullName()] = nil
				} else if !ok {
					payloads[d.FullName()], definitions[d.FullName()] = m, definition
				}
			}
			return nil
		})
	}
	return schemas, nil
}

// fingerprint identifies the types of a file and its imports, so that a file which is given both as text and in a
// descriptor set appears once. known has the fingerprints that are already computed.
func fingerprint(file protoreflect.FileDescriptor, known map[protoreflect.FileDescriptor]string) string {
	if sum, ok := known[file]; ok {
		return sum
	}
	hash := sha256.New()
	addType := func(d protoreflect.Descriptor) {
		if d == nil {
			return
		}
		fmt.Fprintln(hash, d.FullName())
		if d.ParentFile() != file {
			fmt.Fprintln(hash, fingerprint(d.ParentFile(), known))
		}
	}
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error {
		fmt.Fprintln(hash, d.FullName())
		switch d := d.(type) {
		case protoreflect.EnumValueDescriptor:
			fmt.Fprintln(hash, d.Number())
		case protoreflect.FieldDescriptor:
			fmt.Fprintln(hash, d.Number(), d.Kind(), d.Cardinality(), d.HasPresence())
			addType(d.Message())
			addType(d.Enum())
		}
		return nil
	})
	known[file] = string(hash.Sum(nil))
	return known[file]
}

func (l *protoLoader) readDescriptorSet(path string) ([]*protoSource, error) {
	data, err := textfile.ReadFileBytes(path)
	if err != nil {
		return nil, err
	}
	files, err := parseDescriptorSet(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var sources []*protoSource
	own := map[string]*protoSource{}
	for _, file := range files {
		s := &protoSource{origin: path + ": " + file.GetName(), file: file}
		s.find = func(imported string) (*protoSource, error) {
			if own[imported] != nil {
				return own[imported], nil
			}
			return l.findImport(path, imported)
		}
		own[file.GetName()], l.fromSet[file.GetName()], sources = s, s, append(sources, s)
	}
	return sources, nil
}

// read parses a .proto file once.
func (l *protoLoader) read(path string) (*protoSource, error) {
	id := fileIdentity(path)
	if s := l.byFile[id]; s != nil {
		return s, nil
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 && slices.Equal(l.files.proto, []string{path}) {
		return nil, fmt.Errorf("%s: the file is empty", path) // among other files, it is a valid import
	}
	s, err := parseProtoSource(path, text)
	if err != nil {
		return nil, err
	}
	s.file.Name = proto.String(id)
	s.find = func(imported string) (*protoSource, error) { return l.findImport(path, imported) }
	l.byFile[id] = s
	return s, nil
}

// findImport searches the given folders, as protoc searches its -I folders. It then searches the importing file's
// folder and that folder's parents, the given .proto files, and the descriptor sets. It returns nil if none has the file.
func (l *protoLoader) findImport(importer, imported string) (*protoSource, error) {
	if !fs.ValidPath(imported) {
		return nil, nil
	}
	var candidates []string
	for _, folder := range l.files.folders {
		candidates = append(candidates, filepath.Join(folder, imported))
	}
	self := fileIdentity(importer)
	folder, _ := filepath.Abs(importer)
	for folder != filepath.Dir(folder) {
		folder = filepath.Dir(folder)
		candidates = append(candidates, filepath.Join(folder, imported))
	}
	for _, path := range l.files.proto {
		if strings.HasSuffix("/"+filepath.ToSlash(path), "/"+imported) {
			candidates = append(candidates, path)
		}
	}
	for _, path := range candidates {
		if isRegularFile(path) && fileIdentity(path) != self {
			return l.read(path)
		}
	}
	return l.fromSet[imported], nil
}
