package schemaregistry_test

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLimits(t *testing.T) {
	withNode(t, func(n *node) {
		nested := func(open, inner, end string, depth int) string {
			return strings.Repeat(open, depth) + inner + strings.Repeat(end, depth)
		}
		reference := `{"name":"F","subject":"base","version":1}`
		noise := make([]byte, 1200<<10)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
		incompressible := base64.StdEncoding.EncodeToString(noise)
		n.Register("base", numbered(1))
		n.withoutWrites(func() {
			const register = "POST /subjects/s/versions"
			n.WantError(register, schema(`"int"`)+strings.Repeat(" ", 4<<20), 42209, "request body", "4194304")
			n.WantError(register, schema(`"int"`+strings.Repeat(" ", 1_000_000)), 42209, "the limit is 1000000")
			n.WantError(register, `{"x":`+nested("[", "", "]", 10_000)+"}", 400, "500")
			n.WantError(register, schema(nested(`{"type":"array","items":`, `"int"`, "}", 10_000)), 42201, "500")
			n.WantError(register, schema(nested(`{"not":`, "{}", "}", 10_000), jsonSchema), 42201, "500")
			n.WantError(register, schema(nested("message M {", "", "}", 10_000), protobuf), 42201, "31 levels")
			n.WantError(register, schema(`"int"`, `"references":[`+strings.Repeat(reference+",", 1000)+reference+"]"), 42201, "1000 references")
			n.WantError(register, schema(`"int"`, `"metadata":{"properties":{"p":"`+incompressible+`"}}`), 42209, "does not fit")
			n.WantError("POST /subjects/"+strings.Repeat("s", 1001)+"/versions", schema(`"int"`), 42208, "the limit is 1000")
		})
		n.WantID(strings.Repeat("s", 1000), schema(nested(`{"type":"array","items":`, `"int"`, "}", 400)), 2)
	})
}

// The record of the largest schema exceeds max.message.bytes unless it is compressed.
func TestLargeSchemas(t *testing.T) {
	withNode(t, func(n *node) {
		large := schema(`{"description":"`+strings.Repeat(`\"`, 499_000)+`"}`, jsonSchema)
		n.Register("large", large)
		n.start()
		n.Want("GET /schemas/ids/1", "", large)

		var references []string
		for i := range 9 {
			references = append(references, fmt.Sprintf(`{"name":"%d.json","subject":"large","version":1}`, i))
		}
		n.WantError("POST /subjects/all/versions", schema("{}", jsonSchema, `"references":[`+strings.Join(references, ",")+"]"), 42201, "8388608")
	})
}

// Each alternative of the old schema is compared with each of the new one.
func TestComparisonStepsAreLimited(t *testing.T) {
	withNode(t, func(n *node) {
		alternatives := func(from, to, step int) string {
			var list []string
			for i := from; i != to; i += step {
				list = append(list, fmt.Sprintf(`{"minLength":%d,"maxLength":%[1]d}`, i))
			}
			return schema(`{"anyOf":[`+strings.Join(list, ",")+"]}", jsonSchema)
		}
		n.Register("s", alternatives(1, 1000, 1))
		n.withoutWrites(func() {
			n.WantError("POST /subjects/s/versions", alternatives(1000, 0, -1), 42201, "cannot be compared with version 1", "steps")
		})
		n.WantID("s", alternatives(1, 1001, 1), 2)
	})
}

// The files exist and are valid, so a registry that read them would accept the schemas.
func TestReferencesAreNeverFetched(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"e.json": `{"type":"string"}`, "e.proto": `syntax = "proto3"; message E {}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	dir = filepath.ToSlash(dir)
	withNode(t, func(n *node) {
		n.Register("e", schema(`{"type":"string"}`, jsonSchema))
		n.withoutWrites(func() {
			n.WantError("POST /subjects/s/versions", schema(`{"$ref":"file://`+dir+`/e.json"}`, jsonSchema), 42201)
			n.WantError("POST /subjects/s/versions", schema(`{"$ref":"`+n.URL+`/schemas/ids/1/schema"}`, jsonSchema), 42201)
			n.WantError("POST /subjects/s/versions", schema(`syntax = "proto3"; import "`+dir+`/e.proto"; message M { E e = 1; }`, protobuf), 42201)
		})
	})
}
