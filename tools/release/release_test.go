package main

import (
	"bytes"
	"encoding/json"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// fakeGregor has the two commands that the tool runs. Any other command prints the version and an embedded file.
const fakeGregor = `package main

import (
	_ "embed"
	"os"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
)

//go:embed table.txt
var table string

func main() {
	switch os.Args[1] {
	case "completion":
		os.Stdout.WriteString("# " + os.Args[2] + "\n")
	case "install-tools":
		os.Stdout.WriteString("{\"files\": [{\"name\": \"kafka-topics\"}, {\"name\": \"kafka-topics.sh\"}]}")
	default:
		os.Stdout.WriteString(buildinfo.Text() + " " + table)
	}
}
`

// newClone returns a repository with one commit of a small stand-in for gregor.
func newClone(t *testing.T) string {
	t.Helper()
	t.Setenv("SOURCE_DATE_EPOCH", "")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_COMMITTER_DATE", "2020-01-02T03:04:05+09:00")
	root := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":               "module " + modulePath + "\ngo 1.26.0\n",
		".gitignore":           "/dist/\nignored.go\n",
		releaseFile:            "1.2\n",
		"cmd/gregor/main.go":   fakeGregor,
		"cmd/gregor/table.txt": "a\nb\n",
		"internal/buildinfo/buildinfo.go": "package buildinfo\nvar version, commit string\n" +
			"func Text() string { return version + \" \" + commit }\n",
		"LICENSE": "license\n", "README.md": "readme\n", "CHANGELOG.md": "changes\n", "docs/install.md": "manual\n",
	} {
		write(t, filepath.Join(root, name), text)
	}
	for _, dir := range []string{"deploy/systemd", "deploy/helm", "deploy/monitoring", pythonSource} {
		if err := os.CopyFS(filepath.Join(root, dir), os.DirFS("../../"+dir)); err != nil {
			t.Fatal(err)
		}
	}
	git(t, root, "init", "-q")
	git(t, root, "add", ".")
	git(t, root, "commit", "-qm", "first")
	return root
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := writeSourceFile(path, []byte(text), 0); err != nil {
		t.Fatal(err)
	}
}

func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, err := repository(dir).git(t.Context(), append([]string{"-c", "user.name=test", "-c", "user.email=test@example.org"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out)
}

// build runs the tool for this machine's platform.
func build(t *testing.T, root string, args ...string) error {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("another platform would need a cross-compilation")
	}
	o, err := parseOptions(append([]string{"-root", root, "-targets", "linux/" + runtime.GOARCH}, args...), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return run(t.Context(), o, io.Discard)
}

// readTree returns the contents of the files below dir.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func TestReproducible(t *testing.T) {
	first := newClone(t)
	git(t, first, "tag", "v1.2.3")
	if err := build(t, first, "-only", "archive,deb,rpm,sbom,chart,monitoring"); err != nil {
		t.Fatal(err)
	}
	got := readTree(t, filepath.Join(first, "dist"))
	prefix := "gregor_1.2.3_linux_" + runtime.GOARCH
	want := []string{"SHA256SUMS", "gregor_1.2.3.cdx.json", "gregor_1.2.3_alerts.yaml", "gregor_1.2.3_chart.tgz", "gregor_1.2.3_dashboard.json",
		prefix + ".deb", prefix + ".rpm", prefix + ".tar.gz"}
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(got))); diff != "" {
		t.Fatal(diff)
	}
	unpacked := t.TempDir()
	unpack := exec.Command("sh", "-c", `sha256sum --strict -c SHA256SUMS >&2 && tar -C "$1" -xf "$2.tar.gz" && "$1/$2/gregor" version`, "sh", unpacked, prefix)
	unpack.Dir = filepath.Join(first, "dist")
	if out, err := outputOf(unpack); err != nil || out != "v1.2.3 "+git(t, first, "rev-parse", "HEAD")+" a\nb\n" {
		t.Errorf("the binary printed %q: %v", out, err)
	}

	second := filepath.Join(t.TempDir(), "Büro [2]")
	git(t, first, "clone", "-q", "-c", "core.autocrlf=true", "-c", "tar.umask=077", first, second)
	if text, _ := os.ReadFile(filepath.Join(second, "cmd/gregor/table.txt")); string(text) != "a\r\nb\r\n" {
		t.Fatalf("the second clone has %q, want CRLF", text)
	}
	write(t, filepath.Join(second, "cmd/gregor/ignored.go"), "package main\nfunc init() { println() }\n")
	settings := filepath.Join(t.TempDir(), "env")
	write(t, settings, "GOEXPERIMENT=nogreenteagc\n")
	for name, value := range map[string]string{"GOFLAGS": "-tags=other", "GOAMD64": "v3", "GOARM64": "v9.0", "CGO_ENABLED": "1", "GOENV": settings} {
		t.Setenv(name, value)
	}
	if err := build(t, second, "-only", "sbom,rpm", "-only", "monitoring,chart,deb,archive"); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(got[checksumsName], readTree(t, filepath.Join(second, "dist"))[checksumsName]); diff != "" {
		t.Error(diff)
	}
}

func TestFailureLeavesNoOutput(t *testing.T) {
	for file, want := range map[string]string{"cmd/gregor/table.txt": "compiling for linux", "deploy/systemd/gregor.service": "gregor.service"} {
		root := newClone(t)
		write(t, filepath.Join(root, "dist/stale.txt"), "")
		git(t, root, "rm", "-q", file)
		wantError(t, build(t, root, "-only", "archive,deb"), want)
		if _, err := os.Stat(filepath.Join(root, "dist")); !os.IsNotExist(err) {
			t.Errorf("without %s, dist still exists: %v", file, err)
		}
	}
}

func TestOtherOutputDirectory(t *testing.T) {
	o := options{root: t.TempDir(), out: t.TempDir()}
	write(t, filepath.Join(o.out, "gregor_1.0.0_linux_amd64.deb"), "")
	write(t, filepath.Join(o.out, "notes.txt"), "")
	_, err := clearOutput(o)
	wantError(t, err, `contains "notes.txt"`)
	if left := readTree(t, o.out); len(left) != 2 {
		t.Errorf("a rejected directory has %v", left)
	}
	os.Remove(filepath.Join(o.out, "notes.txt"))
	if _, err := clearOutput(o); err != nil || len(readTree(t, o.out)) != 0 {
		t.Errorf("an earlier output has %v: %v", readTree(t, o.out), err)
	}
}

// The SBOM and the license text are made from this module's own dependencies, which are in the module cache.
func TestSBOMAndLicenses(t *testing.T) {
	tc, err := newToolchain(t.Context(), ".")
	if err != nil {
		t.Fatal(err)
	}
	const library = "github.com/CycloneDX/cyclonedx-go"
	found, err := outputOf(tc.command(t.Context(), "list", "-m", "-f", "{{.Version}} {{.Dir}}", library))
	if err != nil {
		t.Fatal(err)
	}
	libraryVersion, libraryDir, _ := strings.Cut(strings.TrimSpace(found), " ")
	r := &release{options: options{kinds: allKinds()}, source: source{version: "v1.0.0+dirty", commit: "abc", time: someTime()}}
	r.binaries = []binary{fakeBinary("linux/amd64", library, libraryVersion), fakeBinary("linux/arm64", library, libraryVersion), fakeBinary("windows/arm64")}
	if r.modules, err = linkedModules(t.Context(), tc, r.binaries); err != nil {
		t.Fatal(err)
	}
	if text := thirdPartyLicenses(r.modules, r.binaries[0]); !bytes.Contains(text, []byte(library+"@"+libraryVersion+": NOTICE")) {
		t.Errorf("the library's notice is missing from:\n%s", text)
	}
	if text := thirdPartyLicenses(r.modules, r.binaries[2]); bytes.Contains(text, []byte(library)) || !bytes.Contains(text, []byte("The Go Authors")) {
		t.Errorf("want only Go's license in:\n%s", text)
	}

	path := filepath.Join(t.TempDir(), "sbom.json")
	if err := r.writeSBOM(path); err != nil {
		t.Fatal(err)
	}
	load := func(path string) (document any) {
		text, err := os.ReadFile(path)
		if err == nil {
			document, err = jsonschema.UnmarshalJSON(bytes.NewReader(text))
		}
		if err != nil {
			t.Fatal(err)
		}
		return document
	}
	const base = "http://cyclonedx.org/schema/"
	compiler := jsonschema.NewCompiler()
	for _, name := range []string{"bom-1.6.schema.json", "spdx.schema.json", "jsf-0.82.schemax.json"} {
		if err := compiler.AddResource(base+strings.Replace(name, "schemax", "schema", 1), load(filepath.Join(libraryDir, "schema", name))); err != nil {
			t.Fatal(err)
		}
	}
	if err := compiler.MustCompile(base + "bom-1.6.schema.json").Validate(load(path)); err != nil {
		t.Error(err)
	}

	type component struct {
		Ref      string `json:"bom-ref"`
		Licenses []struct{ License struct{ ID string } }
	}
	var bom struct {
		Metadata     struct{ Component component }
		Components   []component
		Dependencies []struct {
			Ref       string
			DependsOn []string
		}
	}
	text, _ := os.ReadFile(path)
	if err := json.Unmarshal(text, &bom); err != nil {
		t.Fatal(err)
	}
	byRef := map[string]component{}
	for _, c := range append(bom.Components, bom.Metadata.Component) {
		if _, ok := byRef[c.Ref]; ok {
			t.Errorf("%s is listed twice", c.Ref)
		}
		byRef[c.Ref] = c
	}
	graph := map[string][]string{}
	for _, d := range bom.Dependencies {
		graph[d.Ref] = d.DependsOn
		for _, ref := range append(d.DependsOn, d.Ref) {
			if _, ok := byRef[ref]; !ok {
				t.Errorf("the graph names %s, which is not a component", ref)
			}
		}
	}
	purl := "pkg:golang/" + library + "@" + libraryVersion
	if got, want := graph["binary:linux/amd64"], []string{"pkg:golang/stdlib@v1.26.1", purl}; !slices.Equal(got, want) {
		t.Errorf("the binary contains %v, want %v", got, want)
	}
	if got := graph["image:linux/arm64"]; len(got) < 3 {
		t.Errorf("the image contains %v, want gregor, bash and busybox", got)
	}
	if got := byRef[purl].Licenses; len(got) != 1 || got[0].License.ID != "Apache-2.0" {
		t.Errorf("the library has the licenses %v", got)
	}
}
