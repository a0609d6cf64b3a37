package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

// These tests run the scripts that publish, with shell scripts in the place of the registries' clients.

type workflowJob struct {
	Environment string
	Permissions map[string]string
	Steps       []struct {
		Run string
		Env map[string]string
	}
}

func releaseJob(t *testing.T, name string) workflowJob {
	t.Helper()
	var workflow struct{ Jobs map[string]workflowJob }
	text, err := os.ReadFile("../../.github/workflows/release.yml")
	if err == nil {
		err = yaml.Unmarshal(text, &workflow)
	}
	if err != nil {
		t.Fatal(err)
	}
	return workflow.Jobs[name]
}

func (j workflowJob) lastScript() string { return j.Steps[len(j.Steps)-1].Run }

// runScript runs a script in dir as GitHub does. Its PATH has only the fakes and a few tools, so it cannot reach a
// registry. It returns the lines that the fakes have appended to the file $CALLS.
func runScript(t *testing.T, dir, script string, fakes map[string]string, env ...string) ([]string, error) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the scripts run on Linux")
	}
	bin := t.TempDir()
	for _, tool := range []string{"cat", "gzip", "jq", "mktemp", "rm", "sed", "tar"} {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Skip(err)
		}
		if err := os.Symlink(path, filepath.Join(bin, tool)); err != nil {
			t.Fatal(err)
		}
	}
	fakes["sleep"] = ""
	for name, text := range fakes {
		if err := writeSourceFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	calls := filepath.Join(t.TempDir(), "calls")
	write(t, calls, "")
	bash := exec.CommandContext(t.Context(), "bash", "-e", "-c", script)
	bash.Dir, bash.Env = dir, append(env, "PATH="+bin, "CALLS="+calls)
	_, err := outputOf(bash)
	return strings.FieldsFunc(readTree(t, filepath.Dir(calls))["calls"], func(c rune) bool { return c == '\n' }), err
}

func npmPlatformPackages() (names []string) {
	for _, target := range allTargets() {
		names = append(names, npmPlatformPackage(target))
	}
	return slices.Sorted(slices.Values(names))
}

func TestWorkflowPublishesToNPM(t *testing.T) {
	job := releaseJob(t, "npm")
	if job.Permissions["id-token"] != "write" {
		t.Error("the job cannot authenticate as a trusted publisher")
	}
	for _, step := range job.Steps {
		if step.Env["NODE_AUTH_TOKEN"] != "" {
			t.Error("the job uses a token, which npm does not let publish")
		}
	}
	// The first platform is already published, as when the job is repeated.
	fakes := map[string]string{"npm": `case $1 in
		view) [ "${2%@*}" = "$PUBLISHED" ] && echo "${2##*@}" ;;
		publish) echo "$2 $6" >>"$CALLS"; exit "$STATUS" ;;
	esac`}
	for v, tag := range map[version]string{"v1.3.0": "latest", "v1.4.0-rc.1": "next", "v1.2.9": "release-1.2"} {
		r := allPlatforms()
		r.source.version = v
		dir := t.TempDir()
		path := func(name string) string { return filepath.Join(dir, "dist", r.npmFileName(name)) }
		write(t, path(npmRegistryName), "")
		if err := r.writeNPMMain(path(npmRegistryName)); err != nil {
			t.Fatal(err)
		}
		for _, b := range r.binaries {
			if err := r.writeNPMPlatform(path(npmPlatformPackage(b.target)), b); err != nil {
				t.Fatal(err)
			}
		}
		names := append(npmPlatformPackages(), npmRegistryName)
		var want []string
		for _, name := range names[1:] {
			want = append(want, "./dist/"+r.npmFileName(name)+" "+tag)
		}
		env := []string{"GITHUB_REF_NAME=" + string(v), "HIGHEST=v1.3.0", "PUBLISHED=" + names[0]}
		got, err := runScript(t, dir, job.lastScript(), fakes, append(env, "STATUS=0")...)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", v, err, diff)
		}
		if got, err := runScript(t, dir, job.lastScript(), fakes, append(env, "STATUS=1")...); err == nil || len(got) != 1 {
			t.Errorf("%s: got %q and %v, want a failure at the first rejected package", v, got, err)
		}
	}
}

func TestNPMSetupCoversEveryPackage(t *testing.T) {
	fakes := map[string]string{"npm": `case $1 in
		view) [ "$2" = gregor-kafka ] ;;
		publish) jq -r '"publish \(.name) \(.repository.url)"' package.json >>"$CALLS" ;;
		trust) echo "$*" >>"$CALLS" ;;
	esac`}
	trust := func(name string) string {
		return "trust github " + name + " --repository " + strings.TrimPrefix(modulePath, "github.com/") +
			" --file release.yml --environment " + releaseJob(t, "npm").Environment + " --allow-publish --yes"
	}
	want := []string{trust(npmRegistryName)} // it already exists
	for _, target := range allTargets() {
		name := npmPlatformPackage(target)
		want = append(want, "publish "+name+" "+npmRepository()["url"], trust(name))
	}
	got, err := runScript(t, ".", "./npm-setup.sh", fakes)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

func TestWorkflowAwaitsCentralsValidation(t *testing.T) {
	fakes := map[string]string{"curl": `case $* in
		*/upload\?*) echo 42; exit "$STATUS" ;;
		*/status\?id=42) state=$(sed -n 1p states); sed -i 1d states; echo "$state" >>"$CALLS"; echo "{\"deploymentState\": \"$state\"}" ;;
	esac`}
	for _, c := range []struct {
		uploadStatus string
		states       []string
		succeeds     bool
	}{
		{"0", []string{"PENDING", "VALIDATING", "VALIDATED", "PUBLISHING"}, true},
		{"0", []string{"PUBLISHED"}, true},
		{"0", []string{"VALIDATING", "FAILED"}, false},
		{"22", nil, false},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "states"), strings.Join(c.states, "\n"))
		got, err := runScript(t, dir, releaseJob(t, "maven").lastScript(), fakes, "STATUS="+c.uploadStatus)
		if (err == nil) != c.succeeds || !slices.Equal(got, c.states) {
			t.Errorf("%+v: the job has seen %v, and ended with %v", c, got, err)
		}
	}
}
