package config

import (
	"path/filepath"
	"strings"
)

// Location identifies the keys of a tier, regardless of its endpoint and the working directory.
func (t *Tier) Location() string {
	if t.S3 != nil {
		return "s3://" + t.S3.Bucket + "/" + t.Prefix
	}
	folder, err := filepath.Abs(t.Folder)
	if err != nil {
		folder = t.Folder
	}
	return "file://" + strings.TrimSuffix(filepath.ToSlash(folder), "/") + "/" + t.Prefix
}
