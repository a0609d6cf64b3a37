package console

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
)

//go:embed assets
var assetFiles embed.FS

func assetRoutes() (routes []route) {
	names, _ := fs.Glob(assetFiles, "assets/*") // the pattern is valid
	for _, name := range names {
		routes = append(routes, route{path: name, public: true, get: serveAsset})
	}
	return routes
}

// serveAsset lets browsers keep an asset, and ask whether it has changed.
func serveAsset(r *request) (*page, error) {
	data, err := assetFiles.ReadFile(r.route.path)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(data)
	tag := `W/"` + hex.EncodeToString(sum[:8]) + `"`
	r.w.Header().Set("ETag", tag)
	r.w.Header().Set("Cache-Control", "no-cache")
	if r.http.Header.Get("If-None-Match") == tag {
		r.w.WriteHeader(http.StatusNotModified)
		return nil, nil
	}
	// Package mime would use the host's tables, which are wrong for JavaScript on some Windows machines.
	types := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	r.write(http.StatusOK, types[path.Ext(r.route.path)], data)
	return nil, nil
}
