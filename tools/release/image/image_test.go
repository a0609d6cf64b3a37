package image

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const checkout = "../../.."

func TestLinksOfTheCheckoutResolve(t *testing.T) {
	files, err := ownFiles(checkout)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"gregor", "bash", "busybox"} {
		files.addFile("usr/bin/"+name, 0o755, nil)
	}
	for name, e := range files {
		if _, ok := files[path.Join(path.Dir(name), e.target)]; e.kind == tar.TypeSymlink && !ok {
			t.Errorf("/%s points to %s, which does not exist", name, e.target)
		}
	}
}

func TestFilesDoNotDependOnTheCheckout(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"LICENSE":                          "license",
		"deploy/image/layout.txt":          "writable /etc/app\r\n",
		"deploy/image/rootfs/etc/app/run":  "#!/bin/sh\r\ntrue\r\n",
		"deploy/image/rootfs/etc/app.conf": "a=b\r\n",
	} {
		if err := writeFile(filepath.Join(root, name), func(w io.Writer) error { _, err := io.WriteString(w, text); return err }); err != nil {
			t.Fatal(err)
		}
	}
	files, err := ownFiles(root)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"etc": `755 0 ""`, "etc/app": `775 1000 ""`, "etc/app/run": `775 1000 "#!/bin/sh\ntrue\n"`, "etc/app.conf": `644 0 "a=b\n"`} {
		if e := files[name]; fmt.Sprintf("%o %d %q", e.mode, e.uid, e.data) != want {
			t.Errorf("/%s is %o %d %q, want %s", name, e.mode, e.uid, e.data, want)
		}
	}
}

func TestLayoutErrors(t *testing.T) {
	for text, want := range map[string]string{
		"\nlink /a":                "line 2: want",
		"writeable /a":             "line 1: want",
		"applet ls ls":             "/usr/bin/ls exists already",
		"link /bin/script /other":  "/bin/script exists already",
		"link /a /b\nlink /a/c /d": "is below the link /a",
	} {
		files := tree{}
		files.addFile("bin/script", 0o755, nil)
		if err := files.applyLayout(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestRejectedOptions(t *testing.T) {
	for want, o := range map[string]Options{
		"at least one binary":    {Version: "1"},
		"cannot be an image tag": {Version: "1/2", Binaries: map[string]string{"amd64": "image.go"}},
		"use amd64 or arm64":     {Version: "1", Binaries: map[string]string{"riscv64": "image.go"}},
		"not a Linux program":    {Version: "1.0.0+dirty", Binaries: map[string]string{"amd64": "image.go"}},
	} {
		if err := Write(t.Context(), o, filepath.Join(t.TempDir(), "image.tar")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestFetch(t *testing.T) {
	const contents = "the package"
	p := Package{Name: "a", Source: "a", Version: "1:2+b1", Arch: "all", SHA256: digest([]byte(contents)).Hex}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/snapshot/pool/main/a/a/a_2+b1_all.deb":
			io.WriteString(w, contents)
		case "/altered/pool/main/a/a/a_2+b1_all.deb":
			io.WriteString(w, "another package")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	cache, missing, altered := t.TempDir(), server.URL+"/mirror/", server.URL+"/altered/"
	if err := os.WriteFile(filepath.Join(cache, p.fileName()), []byte("corrupt"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := fetch(t.Context(), server.Client(), cache, p, missing, altered)
	for _, want := range []string{cache, "404", "SHA-256"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	for _, servers := range [][]string{{missing, altered, server.URL + "/snapshot/"}, nil} { // the second call uses the cache
		if got, err := fetch(t.Context(), server.Client(), cache, p, servers...); err != nil || string(got) != contents {
			t.Errorf("from %q: got %q, %v", servers, got, err)
		}
	}
}

// archiveOf returns the files of an archive with one small layer per architecture.
func archiveOf(t *testing.T, architectures ...string) map[string][]byte {
	o := Options{Version: "1.2.3+dirty", Time: time.Unix(1e9, 0)}
	a := newArchive(o)
	for _, arch := range architectures {
		manifest := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Layers: []v1.Descriptor{a.addBlob(types.OCILayer, []byte(arch))}}
		if err := a.addImage(manifest, configFile{v1.ConfigFile{OS: "linux", Architecture: arch}, runtimeConfig(o)}); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	if err := a.write(&out); err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for r := tar.NewReader(&out); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		files[h.Name], _ = io.ReadAll(r)
	}
}

func decode[T any](t *testing.T, data []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(data, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func TestEveryEngineFindsTheImage(t *testing.T) {
	for _, architectures := range [][]string{{"arm64"}, {"amd64", "arm64"}} {
		files := archiveOf(t, architectures...)
		top := decode[v1.IndexManifest](t, files["index.json"]).Manifests
		if len(top) != 1 || top[0].Annotations["io.containerd.image.name"] != "docker.io/library/gregor:1.2.3-dirty" {
			t.Fatalf("index.json is %s", files["index.json"])
		}
		if top[0].MediaType.IsIndex() {
			top = decode[v1.IndexManifest](t, files[blobPath(top[0])]).Manifests
		}
		var found []string
		for _, d := range top {
			config := decode[v1.ConfigFile](t, files[blobPath(decode[v1.Manifest](t, files[blobPath(d)]).Config)])
			if config.Architecture == d.Platform.Architecture && config.Config.User == "1000" && config.Config.Healthcheck.Retries > 0 {
				found = append(found, config.Architecture)
			}
		}
		if !slices.Equal(found, architectures) {
			t.Errorf("the index has images for %q, want %q", found, architectures)
		}
		classic := map[string]string{} // the layer of each tag after "docker load"
		for _, image := range decode[[]classicImage](t, files["manifest.json"]) {
			for _, tag := range image.RepoTags {
				classic[tag] = string(files[image.Layers[0]])
			}
		}
		want := map[string]string{"gregor:1.2.3-dirty": architectures[0]}
		if len(architectures) > 1 {
			want["gregor:1.2.3-dirty-amd64"], want["gregor:1.2.3-dirty-arm64"] = "amd64", "arm64"
		}
		if !maps.Equal(classic, want) {
			t.Errorf("manifest.json has %v, want %v", classic, want)
		}
	}
}

func TestDockerfileHasTheSameSettings(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(checkout, "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	c := runtimeConfig(Options{})
	h := c.Healthcheck
	want := []string{
		"COPY --from=build /rootfs /",
		fmt.Sprintf("LABEL org.opencontainers.image.title=%q", c.Labels["org.opencontainers.image.title"]),
		fmt.Sprintf("LABEL org.opencontainers.image.source=%q", c.Labels["org.opencontainers.image.source"]),
		"ENV " + strings.Join(c.Env, " "),
		"USER " + c.User,
		"WORKDIR " + c.WorkingDir,
		"EXPOSE " + strings.Join(slices.Sorted(maps.Keys(c.ExposedPorts)), " "),
		"VOLUME " + strings.Join(slices.Sorted(maps.Keys(c.Volumes)), " "),
		"STOPSIGNAL " + c.StopSignal,
		fmt.Sprintf(`HEALTHCHECK --interval=%v --timeout=%v --start-period=%v --start-interval=%v --retries=%d \ CMD %q`,
			h.Interval, h.Timeout, h.StartPeriod, h.StartInterval, h.Retries, h.Test[1:]),
		fmt.Sprintf("CMD %q", c.Cmd),
	}
	_, stage, _ := strings.Cut(string(data), "FROM scratch")
	if strings.Join(strings.Fields(stage), " ") != strings.Join(want, " ") {
		t.Errorf("the last stage of the Dockerfile is%s\nwant\n%s", stage, strings.Join(want, "\n"))
	}
}
