package kafkatools

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		found, args, _ := Find(strings.Fields(line))
		if got := strings.Join(append([]string{found.Name}, args...), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	f("/opt/kafka/bin/kafka-topics.sh --list", "kafka-topics --list")
	f(`C:\kafka\kafka-acls.exe kafka-topics`, "kafka-acls kafka-topics")
	f("gregor kafka-configs.sh --all", "kafka-configs --all")
	f("/kafka-topics/gregor topics kafka-topics", "")
	f("", "")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestInstallation(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sh")
	}
	for name, symlink := range map[string]func(string, string) error{
		"links":   os.Symlink,
		"scripts": func(string, string) error { return errors.ErrUnsupported },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "new", "bin")
			newBinary := func(folder string) string {
				path := filepath.Join(t.TempDir(), folder, "gregor")
				must(t, os.Mkdir(filepath.Dir(path), 0o755))
				must(t, os.WriteFile(path, []byte("#!/bin/sh\necho \"$0 $*\"\n"), 0o755))
				return path
			}
			install := func(binary string, action Action, want int) *Installation {
				t.Helper()
				in, err := PlanInstallation(dir, binary, "linux")
				must(t, err)
				if got := len(in.Names(action)); got != want {
					t.Fatalf("%d files to %s, want %d", got, action, want)
				}
				in.symlink = symlink
				must(t, in.Apply())
				return in
			}
			all := 2 * len(All())
			old, binary := newBinary("old"), newBinary("it's $new")
			install(old, Create, all)
			install(old, Keep, all)
			must(t, os.Remove(old))
			install(binary, Update, all)

			foreign := filepath.Join(dir, "kafka-topics.sh")
			must(t, os.Remove(foreign))
			must(t, os.WriteFile(foreign, []byte("#!/bin/bash\nexec kafka-run-class.sh\n"), 0o755))
			if got := install(binary, Keep, all-1).Names(Replace); !slices.Equal(got, []string{"kafka-topics.sh"}) {
				t.Errorf("replaces %v", got)
			}
			out, err := exec.Command(foreign, "--list").Output()
			must(t, err)
			if !strings.HasSuffix(strings.Replace(string(out), ".sh", "", 1), "kafka-topics --list\n") {
				t.Errorf("the tool was run as %s", out)
			}
			if entries, _ := os.ReadDir(dir); len(entries) != all {
				t.Errorf("%d files, want %d", len(entries), all)
			}
		})
	}
}

func TestInstallationNextToBinaryIsRelocatable(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("symbolic links need a privilege")
	}
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "gregor"), nil, 0o755))
	in, err := PlanInstallation(dir, filepath.Join(dir, "gregor"), "linux")
	must(t, err)
	must(t, in.Apply())
	if target, err := os.Readlink(filepath.Join(dir, "kafka-topics")); target != "gregor" {
		t.Errorf("the link points to %q (%v)", target, err)
	}
}

func TestInstallationForWindows(t *testing.T) {
	in, err := PlanInstallation(t.TempDir(), "/100%/gregor.exe", "windows")
	must(t, err)
	must(t, in.Apply())
	script, err := os.ReadFile(filepath.Join(in.Directory, "kafka-topics.bat"))
	must(t, err)
	if !strings.HasSuffix(string(script), "@\""+filepath.VolumeName(in.Binary)+filepath.FromSlash("/100%%/gregor.exe")+"\" kafka-topics %*\r\n") {
		t.Errorf("got %q", script)
	}
	in, err = PlanInstallation("/Users/Jürgen/bin", "/Users/Jürgen/bin/gregor.exe", "windows")
	must(t, err)
	if in.batchPath() != "%~dp0gregor.exe" {
		t.Errorf("a path that cmd.exe would garble: got %q", in.batchPath())
	}
}
