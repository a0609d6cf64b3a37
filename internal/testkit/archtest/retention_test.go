package archtest

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

// namesRetentionKeys lists the code outside package config that may name several keys of config.Retention, with the reason.
var namesRetentionKeys = map[string]string{
	"internal/storage/logdir/settings.go":     "gives each key its effect",
	"internal/storage/commitlog/retention.go": "names the limit that has deleted a segment",
	"internal/tier/reason.go":                 "names the limit that has deleted a segment",
	"internal/extension/logview/log.go":       "names the limit that will delete a segment",
	"internal/mirror/repair.go":               "compares keys only under one compaction strategy",
	"internal/source/configs.go":              "translates the values of other vendors",
	"internal/client/admin/loadgen/topic.go":  "configures its own topic",
	"internal/launch/readonly/topics.go":      "configures topics whose metadata is lost",
	"internal/testkit":                        "must not share the product's rule",
}

func TestOnlyConfigListsRetentionKeys(t *testing.T) {
	allowed := append(slices.Collect(maps.Keys(namesRetentionKeys)), "internal/config")
	err := walkGoFiles("../../../internal", func(path string) error {
		name := strings.TrimPrefix(filepath.ToSlash(path), "../../../")
		if strings.HasSuffix(name, "_test.go") || withinAny(name, allowed) {
			return nil
		}
		source, err := os.ReadFile(path)
		named := slices.DeleteFunc(config.RetentionKeys(), func(key string) bool { return !bytes.Contains(source, []byte(`"`+key+`"`)) })
		if len(named) > 1 {
			t.Errorf("%s lists %s; use config.Retention, which knows all keys that delete records", name, strings.Join(named, " and "))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
