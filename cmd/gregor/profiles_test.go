package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhichClusterACommandUses(t *testing.T) {
	t.Setenv("GREGOR_PROFILE_DIR", filepath.Join(t.TempDir(), "new"))
	secrets := filepath.Join(t.TempDir(), `bür\o.properties`)
	if err := os.WriteFile(secrets, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(environment, flags, want string) {
		t.Helper()
		for _, name := range []string{"GREGOR_BROKER", "GREGOR_COMMAND_CONFIG", "GREGOR_PROFILE"} {
			t.Setenv(name, "")
		}
		if name, value, ok := strings.Cut(environment, "="); ok {
			t.Setenv(name, value)
		}
		cmd, rest, _ := rootCommand().Find(strings.Fields("groups list " + flags))
		if err := cmd.ParseFlags(rest); err != nil {
			t.Fatal(err)
		}
		b, err := brokersOf(cmd)
		got := strings.TrimSpace(strings.Join(b.Addresses, ",") + " " + b.ConfigFile)
		if err != nil {
			got, _, _ = strings.Cut(err.Error(), ";")
		}
		if got != want {
			t.Errorf("%s %s: got %q, want %q", environment, flags, got, want)
		}
	}
	f("", "", defaultListen)
	mustRun(t, "", "profiles add prod -b p1:1,SSL://p2:2 --command-config "+secrets)
	mustRun(t, "", "profiles add test -b t:1")
	f("", "", defaultListen)
	f("", "--profile prod", "p1:1,p2:2 "+secrets)
	f("", "--profile prod -b other:1", "other:1 "+secrets)
	f("", "--profile prod --command-config mine", "p1:1,p2:2 mine")
	f("", "--profile gone", `profile "gone" does not exist`)
	f("GREGOR_BROKER=e:1", "--profile test", "t:1")
	f("GREGOR_COMMAND_CONFIG=mine", "--profile test", "t:1")

	mustRun(t, "", "profiles use prod")
	f("", "", "p1:1,p2:2 "+secrets)
	f("GREGOR_PROFILE=test", "", "t:1")
	f("GREGOR_BROKER=e:1,e:2", "", "e:1,e:2") // without the current profile's credentials
	f("GREGOR_PROFILE=prod", "--brokers other:1", "other:1")

	for _, line := range []string{"add prod -b x:1", "add ../x -b x:1", "use gone", "remove gone", "add x -b x:1 --command-config gone"} {
		if got := runCommand(t.Context(), false, "", strings.Fields("profiles "+line)...); got.code != 1 {
			t.Errorf("profiles %s: got %+v, want a failure", line, got)
		}
	}
	if got := mustRun(t, "", "profiles remove prod -o jsonl"); got != `{"name":"test","brokers":["t:1"],"current":false}`+"\n" {
		t.Errorf("got %s", got)
	}
	f("", "", defaultListen)
}

func TestFileDoesNotDowngradeProfile(t *testing.T) {
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	t.Setenv("GREGOR_BROKER", "")
	t.Setenv("GREGOR_PROFILE", "p")
	t.Setenv("GREGOR_COMMAND_CONFIG", "mine")
	for saved, combines := range map[string]bool{"--tls": true, "--command-config main.go": false, "-X security.protocol=sasl_plaintext": false} {
		mustRun(t, "", "profiles add p --replace -b p:1 --user alice "+saved)
		for _, flags := range []string{"", "--profile p --command-config mine"} {
			cmd, rest, _ := rootCommand().Find(strings.Fields("groups list " + flags))
			if err := cmd.ParseFlags(rest); err != nil {
				t.Fatal(err)
			}
			b, err := brokersOf(cmd)
			if (err == nil) != combines || combines && (b.ConfigFile != "mine" || b.Properties["tls.enabled"] != "true" || b.Properties["sasl.username"] != "alice") {
				t.Errorf("%s, %s: got %+v, %v", saved, flags, b, err)
			}
		}
	}
}
