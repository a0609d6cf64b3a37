package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestDeletionKeepsWhatIsAddedDuringPrompt(t *testing.T) {
	exampleCluster(t)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"pw": "pencil", "1.avsc": `"int"`, "2.avsc": `"long"`,
		"inner.avsc": `{"type":"fixed","name":"F","size":1}`, "outer.avsc": `["null","F"]`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := func(create, first, late, remove string, wantCode int, removeLate string) {
		t.Helper()
		mustRun(t, "", strings.Replace(create, "%", first, 1))
		root := rootCommand()
		root.SetArgs(strings.Fields(remove + " --if-exists"))
		root.SetOut(io.Discard)
		root.SetErr(&capturedStream{terminal: true})
		root.SetIn(callbackTerminal(func() { runCommand(t.Context(), false, "", strings.Fields(strings.Replace(create, "%", late, 1))...) }))
		code := execute(t.Context(), root)
		if code != wantCode {
			t.Errorf("%s: got exit code %d, want %d", remove, code, wantCode)
		}
		mustRun(t, "", removeLate)
	}
	mustRun(t, "x\n", "produce orders")
	f("consume orders --from-beginning -n 1 --group %", "g", "late", "groups delete g late", 0, "groups delete late")
	f("users add u --password-file pw --mechanism %", "SCRAM-SHA-256", "SCRAM-SHA-512", "users remove u", 0, "users remove u --mechanism SCRAM-SHA-512")
	f("acls add u % topic:t", "read", "write", "acls remove u read,write topic:t", 0, "acls remove u write topic:t")
	f("schemas register s %", "1.avsc", "2.avsc", "schemas delete s", 1, "schemas delete s@2")

	mustRun(t, "", "schemas register inner inner.avsc")
	mustRun(t, "", "schemas register outer outer.avsc --reference F=inner@1")
	expect(t, "schemas delete inner --dry-run", 1, "refers to version 1")
}
