// Package image builds gregor's container image without a container engine. The result depends only on the Options,
// the files in deploy/image and the pinned Debian packages.
//
// An archive is an OCI image layout in a tar file, which podman and Docker's containerd store read, with the
// manifest.json that Docker's classic store needs. The classic store keeps one platform per tag, so a release has one
// archive per architecture for "docker load", and one with all architectures for copying to a registry.
//
// # Change the image
//
// deploy/image/rootfs has the text files, and deploy/image/layout.txt has the links and owners.
// tools/release/image/packages.go pins Debian's packages by SHA-256. A mirror drops a version once it is superseded;
// then pass a snapshot archive to -debian-mirror.
package image
