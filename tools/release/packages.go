package main

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const (
	homepage    = "https://" + modulePath
	license     = "Apache-2.0"
	summary     = "Kafka-compatible broker in one static binary"
	description = `gregor speaks Apache Kafka's wire protocol, stores Kafka's log files and reads
Kafka's server.properties. It needs no JVM, and runs as a single node, as a
cluster, or in a cluster with Apache Kafka brokers.`

	configFile = "/etc/gregor/server.properties"
	docDir     = "/usr/share/doc/gregor/"

	// toolsDir has the names of Kafka's tools. Confluent's packages install the same names in /usr/bin, and a migration
	// needs both Kafka and gregor on one host.
	toolsDir = "/usr/lib/gregor/bin"
)

// writePackage writes a deb or an rpm. The data directory is not part of it, so that no removal deletes it.
func (r *release) writePackage(path string, b binary, format kind) error {
	contents, err := r.packageContents(b, format)
	if err != nil {
		return err
	}
	script := func(name string) string { return filepath.Join(r.source.dir, "deploy/systemd/scripts", name+".sh") }
	info := &nfpm.Info{
		Name: "gregor", Platform: "linux", Arch: b.target.arch(),
		Version: r.source.version.forPackages(), VersionSchema: "none", Release: "1",
		Section: "net", Priority: "optional", Maintainer: "The gregor authors <noreply@gregor.invalid>",
		Description: summary + "\n" + description, Homepage: homepage, License: license,
		MTime: r.source.time, DisableGlobbing: true,
		Contents: contents,
		Scripts: nfpm.Scripts{
			PreInstall: script("preinstall"), PostInstall: script("postinstall"),
			PreRemove: script("preremove"), PostRemove: script("postremove"),
		},
		Deb: nfpm.Deb{Compression: "gzip:6", Predepends: []string{"passwd"}}, // preinstall may need useradd
		RPM: nfpm.RPM{Compression: "gzip:6", BuildHost: "reproducible"},
	}
	var packager nfpm.Packager = deb.Default
	if format == kindRPM {
		packager = rpm.DefaultRPM
		info.Depends = []string{"/usr/sbin/useradd"} // its package has different names in Fedora and SUSE
	}
	return createFile(path, func(w io.Writer) error { return packager.Package(info, w) })
}

func (r *release) packageContents(b binary, format kind) (contents files.Contents, err error) {
	regular, err := r.documents(docDir, b)
	if err != nil {
		return nil, err
	}
	zshDir := "/usr/share/zsh/site-functions/"
	if format == kindDeb {
		zshDir = "/usr/share/zsh/vendor-completions/"
		regular = append(regular, r.sourceFile(docDir+"copyright", "LICENSE"))
	}
	regular = append(regular,
		file{name: "/usr/bin/gregor", mode: 0o755, from: b.path},
		r.sourceFile(configFile, "deploy/systemd/server.properties"),
		r.sourceFile("/usr/lib/systemd/system/gregor.service", "deploy/systemd/gregor.service"),
		r.sourceFile("/usr/lib/systemd/system/gregor-backup.service", "deploy/systemd/gregor-backup.service"),
		r.sourceFile("/usr/lib/systemd/system/gregor-backup.timer", "deploy/systemd/gregor-backup.timer"),
		r.sourceFile("/usr/lib/sysusers.d/gregor.conf", "deploy/systemd/gregor.sysusers"),
		r.sourceFile("/usr/share/gregor/alerts.yaml", "deploy/monitoring/alerts.yaml"),
		r.sourceFile("/usr/share/gregor/dashboard.json", "deploy/monitoring/dashboard.json"),
		generatedFile("/usr/share/bash-completion/completions/gregor", r.extras.completions["bash"]),
		generatedFile("/usr/share/fish/vendor_completions.d/gregor.fish", r.extras.completions["fish"]),
		generatedFile(zshDir+"_gregor", r.extras.completions["zsh"]))

	// nfpm reads only from the disk, and would package a symbolic link instead of its target, so all files are copied.
	copies, err := os.MkdirTemp(r.work, "package-")
	if err != nil {
		return nil, err
	}
	for i, f := range regular {
		data, err := f.contents()
		if err != nil {
			return nil, err
		}
		c := &files.Content{Source: filepath.Join(copies, strconv.Itoa(i)), Destination: f.name, FileInfo: &files.ContentFileInfo{Mode: f.mode}}
		if err := os.WriteFile(c.Source, data, 0o600); err != nil {
			return nil, err
		}
		switch {
		case f.name == configFile: // it may contain passwords
			c.Type, c.FileInfo.Mode, c.FileInfo.Group = files.TypeConfigNoReplace, 0o640, "gregor"
		case format == kindRPM && (f.name == docDir+"LICENSE" || f.name == docDir+thirdPartyName):
			c.Type = files.TypeRPMLicense
		case format == kindRPM && strings.HasPrefix(f.name, docDir):
			c.Type = files.TypeRPMDoc
		}
		contents = append(contents, c)
	}
	for _, name := range r.extras.toolNames {
		link := file{name: toolsDir + "/" + name}
		regular = append(regular, link)
		// nfpm would take the link's size and mode from its target on the build machine, if the target exists there.
		info := &files.ContentFileInfo{Mode: 0o777, Size: 1}
		contents = append(contents, &files.Content{Type: files.TypeSymlink, Source: "../../../bin/gregor", Destination: link.name, FileInfo: info})
	}
	for _, dir := range directoriesOf(regular) {
		if strings.Contains(dir+"/", "/gregor/") { // rpm removes only the directories that a package lists
			contents = append(contents, &files.Content{Type: files.TypeDir, Destination: dir})
		}
	}
	return contents, nil
}
