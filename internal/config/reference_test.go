package config

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the generated files")

// allKeys returns the current and the former keys of a scope, sorted by name.
func allKeys(scope Scope) (list []*Key) {
	byName := loadTable().byName[scope]
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		list = append(list, byName[name])
	}
	return list
}

func TestEveryKeyHasItsOwnDescription(t *testing.T) {
	described, names := map[string]string{}, map[string]bool{}
	for _, scope := range scopeOrder {
		for _, k := range allKeys(scope) {
			names[k.Name] = true
			if len(strings.Fields(k.Doc)) < 4 || !strings.HasSuffix(k.Doc, ".") {
				t.Errorf("%s needs a full sentence in docs.tsv, got %q", k.Name, k.Doc)
			}
			if other, ok := described[k.Doc]; ok && other != k.Name {
				t.Errorf("%s and %s have the same description", k.Name, other)
			}
			described[k.Doc] = k.Name
			if removed := k.Ignored == ignoreReason("removed"); removed != k.Old() && k.Name != oldTokenKey {
				t.Errorf("%s: docs.tsv and keys.tsv disagree on whether Kafka has removed the key", k.Name)
			}
		}
	}
	for columns := range rows(docsText, 3) {
		if !names[columns[0]] {
			t.Errorf("docs.tsv describes %s twice, or keys.tsv does not have it", columns[0])
		}
		delete(names, columns[0])
	}
}

func TestDescriptionGivesTheReasonForIgnoring(t *testing.T) {
	used, _ := Lookup(ScopeBroker, "num.partitions")
	ignored, _ := Lookup(ScopeBroker, "num.io.threads")
	if got := used.Description(); got != used.Doc {
		t.Errorf("got %q, want %q", got, used.Doc)
	}
	if got, want := ignored.Description(), ignored.Doc+" gregor ignores this key because it runs its work on goroutines instead of fixed thread pools."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReferenceIsCurrent(t *testing.T) {
	checkGenerated(t, "../../docs/configuration-reference.md", referencePage())
	checkGenerated(t, "../../deploy/helm/gregor/templates/_secrets.tpl", chartSecrets())
}

func checkGenerated(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is stale; run make generate (-want +got):\n%s", path, diff)
	}
}

const referenceIntro = `# Configuration reference

<!-- Generated from internal/config/keys.tsv and docs.tsv by "make generate". Do not edit. -->

This page lists every configuration key that gregor accepts. [Configuration](configuration.md) explains how to set keys
and which source takes precedence.

- [gregor's own keys](#gregors-own-keys)
- [Broker keys](#broker-keys)
- [Topic keys](#topic-keys)
- [Group keys](#group-keys)
- [Ignored Kafka keys](#ignored-kafka-keys)

The column **Dynamic** says whether a broker key can be changed without a restart:

| value | meaning |
|---|---|
| no | Set the key in ´server.properties´ or with ´--set´, and restart the node. |
| per broker | The key can be changed for one running broker. ´ssl.*´ and ´sasl.*´ keys need the listener prefix. |
| cluster-wide | The key can be changed for one running broker or for all of them. |

The column **Default** shows Kafka's defaults. gregor behaves differently if one of these keys is not set:

- ´log.dirs´ is ´./gregor-data´, and ´listeners´ is ´PLAINTEXT://127.0.0.1:9092´.
- A single node needs none of ´node.id´, ´process.roles´ and ´controller.listener.names´, which Kafka requires.
- The replication factor and minimum ISR of the internal topics are limited by the number of brokers.
- The timeouts of brokers and voters are shorter, for [fast failover](failover.md#settings).
- Metadata snapshots are more frequent, and the kernel chooses the size of socket buffers.

A [memory limit](limits.md#memory-pools) also reduces the size of caches and buffers.
`

const ignoredIntro = `
## Ignored Kafka keys

gregor accepts these keys so that existing ´server.properties´ files and tools keep working. It stores them and returns
them from DescribeConfigs, but they have no effect. The tables say what each key does in Apache Kafka.
`

func referencePage() string {
	var b strings.Builder
	b.WriteString(referenceIntro)
	isOwn := func(k *Key) bool { return strings.HasPrefix(k.Name, "gregor.") }
	section := func(title, intro string, scope Scope, include func(*Key) bool, column string, cell func(*Key) string) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| Key | Type | Default | %s | Description |\n|---|---|---|---|---|\n", title, intro, column)
		for _, k := range allKeys(scope) {
			if k.Ignored == nil && include(k) {
				fmt.Fprintf(&b, "| ´%s´ | %s | %s | %s | %s |\n", k.Name, typeCell(k), defaultCell(k), cell(k), markdownText(k.Doc))
			}
		}
	}
	all := func(*Key) bool { return true }
	section("gregor's own keys", "Apache Kafka does not have these broker keys. The two compaction keys are also topic keys.",
		ScopeBroker, isOwn, "Dynamic", (*Key).dynamicWords)
	section("Broker keys", "These keys of Apache Kafka take effect in gregor.",
		ScopeBroker, func(k *Key) bool { return !isOwn(k) }, "Dynamic", (*Key).dynamicWords)
	section("Topic keys", "All topic keys can be changed at any time. A topic that does not set a key inherits the value of the broker key.",
		ScopeTopic, all, "Broker key", func(k *Key) string { return code(k.BrokerKey) })
	section("Group keys", "All group keys can be changed at any time. A group that does not set a key inherits the value of the broker key.",
		ScopeGroup, all, "Broker key", func(k *Key) string {
			if _, ok := Lookup(ScopeBroker, "group."+k.Name); !ok {
				return ""
			}
			return code("group." + k.Name)
		})
	b.WriteString(ignoredIntro)
	logged := map[Severity]string{
		SeverityInfo:    "Setting one in ´server.properties´ causes no warning.",
		SeverityWarning: "Setting one in ´server.properties´ to anything but its default causes a warning at startup.",
	}
	for _, reason := range ignoreReasons {
		fmt.Fprintf(&b, "\n### %s\n\ngregor ignores each of these keys because %s.\n%s\n\n| Key | Scope | In Apache Kafka |\n|---|---|---|\n", reason.Title, reason.Because, logged[reason.Severity])
		for _, scope := range scopeOrder {
			for _, k := range allKeys(scope) {
				if k.Ignored == reason {
					fmt.Fprintf(&b, "| ´%s´ | %s | %s |\n", k.Name, nameOf(scopes, scope), markdownText(k.Doc))
				}
			}
		}
	}
	return strings.ReplaceAll(b.String(), "´", "`") // a raw string literal cannot contain a backtick
}

func code(text string) string {
	if text == "" {
		return "none"
	}
	return "´" + text + "´"
}

var markdownText = strings.NewReplacer("*", `\*`, "_", `\_`, "|", `\|`, "[", `\[`, "$", `\$`).Replace

func typeCell(k *Key) string {
	if k.Valid == "" || k.rule.nonEmpty {
		return nameOf(types, k.Type)
	}
	valid := k.Valid
	if k.Type == TypeList {
		valid = strings.Replace(valid, "one of", "any of", 1)
	}
	return nameOf(types, k.Type) + ": " + markdownText(valid)
}

func defaultCell(k *Key) string {
	switch {
	case k.HasDefault && k.Default == "":
		return "empty"
	case k.Type == TypeClass: // the package name would make the table too wide
		return code(k.Default[strings.LastIndexByte(k.Default, '.')+1:])
	}
	return code(k.Default)
}
