package schemaregistry_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// The conformance suite "registry" checks more seeds, with other projects' parsers and serializers.
func TestGeneratedProtobufKeepsItsMeaning(t *testing.T) {
	withNode(t, func(n *node) {
		registry := protogen.Registry(func(request, body string) (string, error) {
			response := n.Do(request, body)
			if response.Status != http.StatusOK {
				return "", fmt.Errorf("%s: %s", request, response.Body)
			}
			return response.Body, nil
		})
		for seed := range testsize.Of[uint64](2, 5) {
			files := protogen.Generate(seed)
			want, err := protogen.Compile(files)
			n.check(err)
			for _, form := range protogen.Forms {
				if err := checkServed(registry, files, want, form); err != nil {
					n.Errorf("seed %d as %s: %v", seed, form.Name, err)
				}
			}
		}
	})
}

func checkServed(registry protogen.Registry, files []protogen.File, want *protogen.Schema, form protogen.Form) error {
	served, err := registry.Register(files, want, form)
	if err != nil {
		return err
	}
	got, err := protogen.Compile(served.Texts)
	if err != nil {
		return err
	}
	return errors.Join(form.CheckText(want, got), form.CheckDescriptor(want, served.Serialized))
}
