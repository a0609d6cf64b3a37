package decode

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/textfile"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// A protoSource is a Protobuf file together with the way to its imports.
type protoSource struct {
	file *protobuf.File

	// find returns the source that an import refers to, or nil if there is none. It returns the same pointer each time.
	find func(path string) (*protoSource, error)
}

func (s *protoSource) link() error {
	return s.file.Link(func(path string) (*protobuf.File, error) {
		imported, err := s.find(path)
		if imported == nil || err != nil {
			return nil, err
		}
		return imported.file, imported.link()
	})
}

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

	var schemas []fileSchema
	payloads := map[protoreflect.FullName]*protoMessage{} // nil for a name with several definitions
	definitions := map[protoreflect.FullName]string{}
	fingerprints := map[*protobuf.File]schema.Digest{}
	for i, source := range sources {
		if source.file.Package() == "google.protobuf" { // a copy of a well-known file
			continue
		}
		if err := source.link(); err != nil {
			return nil, err
		}
		messages, err := source.file.Messages()
		if err != nil {
			return nil, err
		}
		file, definition := &protoFile{types: source.file}, fmt.Sprint(source.file.Fingerprint(fingerprints))
		for _, d := range messages {
			m := &protoMessage{descriptor: d, file: file, others: payloads}
			schemas = append(schemas, fileSchema{"protobuf", string(d.FullName()), paths[i], definition, m})
			if previous, ok := definitions[d.FullName()]; ok && previous != definition {
				payloads[d.FullName()] = nil
			} else if !ok {
				payloads[d.FullName()], definitions[d.FullName()] = m, definition
			}
		}
	}
	return schemas, nil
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
		converted, err := protobuf.FromDescriptor(path+": "+file.GetName(), file)
		if err != nil {
			return nil, err
		}
		s := &protoSource{file: converted}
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
	file, err := protobuf.Parse(path, string(text))
	if err != nil {
		return nil, err
	}
	s := &protoSource{file: file}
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

// parseDescriptorSet parses the output of protoc --descriptor_set_out or buf build.
func parseDescriptorSet(data []byte) ([]*descriptorpb.FileDescriptorProto, error) {
	var set descriptorpb.FileDescriptorSet
	unnamed := func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == "" }
	err := proto.UnmarshalOptions{RecursionLimit: typed.MaxDepth}.Unmarshal(data, &set)
	if err != nil || len(set.File) == 0 || slices.ContainsFunc(set.File, unnamed) {
		return nil, errors.New("not a Protobuf descriptor set; create one with protoc --include_imports --descriptor_set_out=FILE")
	}
	return set.File, nil
}
