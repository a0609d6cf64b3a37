package decode

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// Sources says where schemas come from.
type Sources struct {
	// Files are .avsc files, .proto files, descriptor sets, or folders of them.
	Files []string
	// RegistryURL is the address of a Confluent-compatible schema registry. It may contain user:password.
	RegistryURL string
	// RegistryConfig is schemas.Remote.ConfigFile.
	RegistryConfig string
	// Context is the registry's context for schema IDs, such as ".staging". If it is empty, the registry looks for the one
	// in which the topic's subject has the ID.
	Context string
}

// Catalog holds schemas. It is safe for concurrent use. A nil *Catalog is valid and has no schemas.
type Catalog struct {
	schemas  map[string]fileSchema // by format name
	registry *registry             // nil if there is none
	remote   *schemas.Client       // nil without Sources.RegistryURL
	context  string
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
	c := &Catalog{schemas: map[string]fileSchema{}, context: "." + strings.TrimPrefix(strings.Trim(sources.Context, ":"), ".")}
	if sources.RegistryURL != "" {
		client, err := schemas.Remote{URL: sources.RegistryURL, ConfigFile: sources.RegistryConfig}.Open()
		if err != nil {
			return nil, err
		}
		c.remote, c.registry = client, newRegistry(fetchFrom(client, c.context))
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

// WithBuiltIn returns c if it has a registry, and otherwise a Catalog that also uses a cluster's built-in one. That Catalog
// has its own cache, because users may read different schemas. If the cluster has no registry, "auto" behaves as in c.
func (c *Catalog) WithBuiltIn(client *schemas.Client) *Catalog {
	with := Catalog{context: "."}
	if c != nil {
		with = *c
	}
	if with.registry != nil {
		return c
	}
	with.registry = newRegistry(fetchFrom(client, with.context))
	return &with
}

// Remote returns the client for Sources.RegistryURL, or nil.
func (c *Catalog) Remote() *schemas.Client {
	if c == nil {
		return nil
	}
	return c.remote
}

// add names the formats of schemas. If files define a name differently, as versions of a schema do, each definition gets
// the format NAME@FILE, and none gets the plain name.
func (c *Catalog) add(found []fileSchema) {
	byName := map[string][]fileSchema{}
	for _, s := range found {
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
func withSchemaID(name string, id schema.Identifier) string {
	if name == "" {
		return id.String()
	}
	return fmt.Sprintf("%s (%v)", name, id)
}
