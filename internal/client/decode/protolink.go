package decode

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A protoFile is a linked Protobuf file.
//
// Each file has its own scope, so that unrelated files may define the same names. Linking does not use protocompile's
// compiler, which needs every import, even those that only define options, and builds descriptors at process startup.
type protoFile struct {
	protoreflect.FileDescriptor
	scope *protoregistry.Files // the file and its direct and indirect imports
	types *dynamicpb.Types     // the messages and extensions of scope

	generated map[protoreflect.FullName]bool // see protoSource
	plans     sync.Map                       // the *protoPlan of each message descriptor that has been decoded
	readers   sync.Pool                      // of *protoReader, for their stacks
}

func newProtoFile(file protoreflect.FileDescriptor, scope *protoregistry.Files, generated map[protoreflect.FullName]bool) (*protoFile, error) {
	if err := addToScope(scope, file); err != nil {
		return nil, err
	}
	return &protoFile{FileDescriptor: file, scope: scope, types: dynamicpb.NewTypes(scope), generated: generated}, nil
}

// addToScope registers a file and its direct and indirect imports.
func addToScope(scope *protoregistry.Files, file protoreflect.FileDescriptor) error {
	if _, err := scope.FindFileByPath(file.Path()); err == nil {
		return nil
	}
	for i := range file.Imports().Len() {
		if err := addToScope(scope, file.Imports().Get(i).FileDescriptor); err != nil {
			return err
		}
	}
	return scope.RegisterFile(file)
}

// A protoLinker links sources with their imports. A missing import is an error only if a field needs a type from it.
type protoLinker struct {
	standard map[string]*protoSource // see standardImport
}

func (l *protoLinker) link(s *protoSource) (*protoFile, error) {
	if s.linked != nil {
		return s.linked, nil
	}
	if s.linking {
		return nil, fmt.Errorf("%s: the file imports itself, directly or through other files", s.origin)
	}
	s.linking = true
	scope := new(protoregistry.Files)
	var found, missing []string
	for _, path := range s.file.Dependency {
		imported, err := l.linkImport(s, path)
		if err != nil {
			return nil, err
		}
		if imported == nil {
			missing = append(missing, path)
			continue
		}
		if err := addToScope(scope, imported); err != nil {
			return nil, s.locate(err)
		}
		if !slices.Contains(found, imported.Path()) {
			found = append(found, imported.Path())
		}
	}
	// All imports become public, because visibility does not affect decoding. Neither do services.
	f := s.file
	f.Dependency, f.PublicDependency, f.WeakDependency, f.OptionDependency, f.Service = found, nil, nil, nil, nil
	f.SourceCodeInfo = nil
	for i := range found {
		f.PublicDependency = append(f.PublicDependency, int32(i))
	}
	if err := s.resolveTypes(scope, missing); err != nil {
		return nil, err
	}
	file, err := protodesc.NewFile(f, scope)
	if err == nil {
		s.linked, err = newProtoFile(file, scope, s.generated)
	}
	if err != nil {
		return nil, s.locate(err)
	}
	return s.linked, nil
}

// linkImport returns the file that s imports as path, or nil if there is none.
func (l *protoLinker) linkImport(s *protoSource, path string) (protoreflect.FileDescriptor, error) {
	if file := wellKnownFile(path); file != nil {
		return file, nil
	}
	imported, err := s.find(path)
	if imported == nil && err == nil {
		imported, err = l.standardImport(path)
	}
	if imported == nil || err != nil {
		return nil, err
	}
	file, err := l.link(imported)
	if err != nil {
		return nil, err
	}
	return file.FileDescriptor, nil
}

// resolveTypes replaces the type names in fields by full names. protodesc could do this too, but it would resolve the
// type in "Status Status = 1" to the field itself.
func (s *protoSource) resolveTypes(imports *protoregistry.Files, missing []string) error {
	const message, enum = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE, descriptorpb.FieldDescriptorProto_TYPE_ENUM
	local := map[protoreflect.FullName]descriptorpb.FieldDescriptorProto_Type{}
	_ = walk.DescriptorProtos(s.file, func(name protoreflect.FullName, element proto.Message) error {
		switch element.(type) {
		case *descriptorpb.DescriptorProto:
			local[name] = message
		case *descriptorpb.EnumDescriptorProto:
			local[name] = enum
		}
		return nil
	})
	// resolve searches from the innermost scope outwards, and makes *name a full name.
	resolve := func(name *string, scope protoreflect.FullName) (descriptorpb.FieldDescriptorProto_Type, error) {
		relative, absolute := strings.CutPrefix(*name, ".")
		if absolute {
			scope = ""
		}
		for ; ; scope = scope.Parent() {
			full := scope.Append(protoreflect.Name(relative))
			kind := local[full]
			switch imported, _ := imports.FindDescriptorByName(full); imported.(type) {
			case protoreflect.MessageDescriptor:
				kind = message
			case protoreflect.EnumDescriptor:
				kind = enum
			}
			if kind != 0 {
				*name = "." + string(full)
				return kind, nil
			}
			if scope == "" {
				return 0, unknownProtoType(relative, missing)
			}
		}
	}
	return walk.DescriptorProtos(s.file, func(name protoreflect.FullName, element proto.Message) (err error) {
		field, ok := element.(*descriptorpb.FieldDescriptorProto)
		if !ok {
			return nil
		}
		if field.GetExtendee() != "" {
			_, err = resolve(field.Extendee, name.Parent())
		}
		if field.GetTypeName() != "" && err == nil {
			var kind descriptorpb.FieldDescriptorProto_Type
			kind, err = resolve(field.TypeName, name.Parent())
			if field.Type == nil {
				field.Type = &kind
			}
		}
		if err != nil {
			return s.errorAt(field, fmt.Errorf("field %s: %w", name, err))
		}
		return nil
	})
}

func unknownProtoType(name string, missingImports []string) error {
	text := fmt.Sprintf("unknown type %q", name)
	if len(missingImports) > 0 {
		text += "; these imports were not found: " + strings.Join(missingImports, ", ")
	}
	return errors.New(text)
}
