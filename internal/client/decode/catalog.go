package decode

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Sources says where schemas come from.
type Sources struct {
	// Files are .avsc files, .proto files, descriptor sets, or folders of them.
	Files []string
	// RegistryURL is the address of a Confluent-compatible schema registry. It may contain user:password.
	RegistryURL string
}

// Catalog holds schemas. It is safe for concurrent use. A nil *Catalog is valid and has no schemas.
type Catalog struct {
	schemas  map[string]fileSchema // by format name
	registry *registry             // nil if there is none
}

// A fileSchema is an Avro type or a Protobuf message from a file.
type fileSchema struct {
	format, name, path string
	definition         string // equal for schemas of the same name that are interchangeable
	decoder            fileDecoder
}

// Open reads and validates the schema files. Its errors name the file and, where possible, the line. Open starts no
// goroutine and does not contact the registry.
func Open(sources Sources) (*Catalog, error) {
	c := &Catalog{schemas: map[string]fileSchema{}}
	if sources.RegistryURL != "" {
		client, err := newRegistryClient(sources.RegistryURL)
		if err != nil {
			return nil, err
		}
		c.registry = newRegistry(client.schema)
	}
	files, err := findSchemaFiles(sources.Files)
	if err != nil {
		return nil, err
	}
	avro, err := loadAvroFiles(files.avro)
	if err != nil {
		return nil, err
	}
	protobuf, err := loadProtoFiles(files)
	if err != nil {
		return nil, err
	}
	c.add(append(avro, protobuf...))
	return c, nil
}

// add names the formats of schemas. If files define a name differently, as versions of a schema do, each definition gets
// the format NAME@FILE, and none gets the plain name.
func (c *Catalog) add(schemas []fileSchema) {
	byName := map[string][]fileSchema{}
	for _, s := range schemas {
		name := s.format + ":" + s.name
		if !slices.ContainsFunc(byName[name], func(other fileSchema) bool { return other.definition == s.definition }) {
			byName[name] = append(byName[name], s)
		}
	}
	for name, versions := range byName {
		if len(versions) == 1 {
			c.schemas[name] = versions[0]
			continue
		}
		for i, s := range versions {
			file := filepath.Base(s.path)
			for j, other := range versions {
				if j != i && filepath.Base(other.path) == filepath.Base(s.path) {
					file = filepath.ToSlash(s.path)
				}
			}
			c.schemas[name+"@"+file] = s
		}
	}
}

// withSchemaID returns the name of a schema together with its ID in a registry.
func withSchemaID(name string, id int32) string {
	if name == "" {
		return fmt.Sprintf("ID %d", id)
	}
	return fmt.Sprintf("%s (ID %d)", name, id)
}
