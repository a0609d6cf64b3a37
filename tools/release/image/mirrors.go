package image

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Mirrors are the base URLs of Debian archives, which contain the folder pool. As a flag, it may be repeated.
type Mirrors []string

// MirrorsFlag and MirrorsUsage are the name and the help of that flag.
const (
	MirrorsFlag  = "debian-mirror"
	MirrorsUsage = "download the image's packages from the Debian archive at this `URL`; can be repeated (default: apt's sources)"
)

func (m *Mirrors) String() string { return strings.Join(*m, " ") }

// Set adds a mirror.
func (m *Mirrors) Set(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("want the http or https URL of a Debian archive")
	}
	if address = strings.TrimSuffix(address, "/") + "/"; !slices.Contains(*m, address) {
		*m = append(*m, address)
	}
	return nil
}

// aptMirrors returns the archives in apt's sources that have the component main, as sources.list(5) describes them. root is the
// root of the file system. The archives need not be Debian's, because each download is checked against its SHA-256.
func aptMirrors(root fs.FS) (m Mirrors) {
	lists, _ := fs.Glob(root, "etc/apt/sources.list.d/*") // fails only for a bad pattern
	for _, name := range append([]string{"etc/apt/sources.list"}, lists...) {
		var uris []string
		switch path.Ext(name) {
		case ".list":
			uris = oneLineSources(configText(root, name))
		case ".sources":
			uris = deb822Sources(configText(root, name))
		}
		for _, uri := range uris {
			for _, address := range expandMirrorList(root, uri) {
				_ = m.Set(address) // skips other transports, such as cdrom
			}
		}
	}
	return m
}

// configText returns a file without its comment lines, or "" if it cannot be read.
func configText(root fs.FS, name string) string {
	data, _ := fs.ReadFile(root, name)
	return regexp.MustCompile(`(?m)^[ \t]*(#|//).*\n?`).ReplaceAllString(string(data), "")
}

// oneLineSources parses lines of the form "deb [options] URI suite component...".
func oneLineSources(text string) (uris []string) {
	for _, m := range regexp.MustCompile(`(?m)^[ \t]*deb[ \t]+(?:\[[^\]\n]*\][ \t]*)?(\S+)[ \t]+\S+([^#\n]*)`).FindAllStringSubmatch(text, -1) {
		if slices.Contains(strings.Fields(m[2]), "main") {
			uris = append(uris, m[1])
		}
	}
	return uris
}

// deb822Sources parses stanzas of "Field: value" lines. A line that starts with a space continues the previous one.
func deb822Sources(text string) (uris []string) {
	for _, stanza := range regexp.MustCompile(`\n\s*\n`).Split(text, -1) {
		fields := map[string][]string{}
		for line := range strings.Lines(strings.NewReplacer("\n ", " ", "\n\t", " ").Replace(stanza)) {
			name, value, _ := strings.Cut(line, ":")
			fields[strings.ToLower(name)] = strings.Fields(value)
		}
		if slices.Contains(fields["types"], "deb") && slices.Contains(fields["components"], "main") && !slices.Contains(fields["enabled"], "no") {
			uris = append(uris, fields["uris"]...)
		}
	}
	return uris
}

// expandMirrorList returns the entries of a local list of mirrors (apt-transport-mirror(1)), or else uri itself.
func expandMirrorList(root fs.FS, uri string) (uris []string) {
	name, isList := strings.CutPrefix(uri, "mirror+file:")
	if !isList {
		return []string{uri}
	}
	for line := range strings.Lines(configText(root, strings.TrimLeft(name, "/"))) {
		if fields := strings.Fields(line); len(fields) > 0 {
			uris = append(uris, fields[0])
		}
	}
	return uris
}

// aptProxy returns the proxy function for apt's Acquire::http::Proxy and Acquire::https::Proxy. It understands only the form
// on one line. As in apt, these settings take precedence over the environment.
func aptProxy(root fs.FS) func(*http.Request) (*url.URL, error) {
	setting := regexp.MustCompile(`(?im)^\s*Acquire::(https?)::Proxy(?:::(\S+))?\s+"([^"]+)"`)
	proxies := map[[2]string]string{} // by scheme and host, which is empty for all hosts
	names, _ := fs.Glob(root, "etc/apt/apt.conf.d/*")
	for _, name := range append(names, "etc/apt/apt.conf") {
		if ext := path.Ext(name); ext != "" && ext != ".conf" { // apt ignores such files
			continue
		}
		for _, m := range setting.FindAllStringSubmatch(configText(root, name), -1) {
			proxies[[2]string{strings.ToLower(m[1]), m[2]}] = m[3]
		}
	}
	return func(r *http.Request) (*url.URL, error) {
		switch proxy := cmp.Or(proxies[[2]string{r.URL.Scheme, r.URL.Hostname()}], proxies[[2]string{r.URL.Scheme, ""}]); proxy {
		case "":
			return http.ProxyFromEnvironment(r)
		case "DIRECT", "false":
			return nil, nil
		default:
			return url.Parse(proxy)
		}
	}
}
