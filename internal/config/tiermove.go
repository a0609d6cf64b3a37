package config

import "strings"

// MovedTo returns a tier at another URL that has t's compression, encryption and other settings. An S3 URL without
// parameters also keeps t's endpoint and credentials.
func (t *Tier) MovedTo(url string) (*Tier, error) {
	place, err := ParseTierURL(url)
	if err != nil {
		return nil, err
	}
	moved := *t
	moved.URL, moved.Key, moved.Folder, moved.S3, moved.Prefix, moved.LocalLayout = place.URL, place.Key, place.Folder, place.S3, place.Prefix, false
	if t.LocalLayout {
		moved.ChunkSize = place.ChunkSize
	}
	if t.S3 != nil && place.S3 != nil && !strings.Contains(url, "?") {
		moved.S3 = new(*t.S3)
		moved.S3.Bucket = place.S3.Bucket
	}
	return &moved, nil
}
