package main

import (
	"io"
	"path"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
	"github.com/google/uuid"

	"github.com/gregor-kafka/gregor/tools/release/image"
)

const sbomSuffix = ".cdx.json"

// writeSBOM writes one CycloneDX document for the release. Its dependency graph leads from gregor to each binary and image,
// and from those to the Go modules and Debian packages that they contain.
func (r *release) writeSBOM(path string) error {
	gregor := cdx.Component{
		Type: cdx.ComponentTypeApplication, Name: modulePath, Version: string(r.source.version), Description: summary,
		Licenses:           &cdx.Licenses{{License: &cdx.License{ID: license}}},
		ExternalReferences: &[]cdx.ExternalReference{{Type: cdx.ERTypeVCS, URL: homepage}},
	}
	gregor.PackageURL = goPURL(gregor.Name, gregor.Version)
	gregor.BOMRef = gregor.PackageURL
	if r.source.commit != "" {
		gregor.Properties = &[]cdx.Property{{Name: "gregor:commit", Value: r.source.commit}}
	}

	var components []cdx.Component
	var graph []cdx.Dependency
	var products []string
	addProduct := func(c cdx.Component, parts []string) {
		c.Version = gregor.Version
		components, products = append(components, c), append(products, c.BOMRef)
		graph = append(graph, cdx.Dependency{Ref: c.BOMRef, Dependencies: &parts})
	}
	var identity strings.Builder
	identity.WriteString(gregor.BOMRef)
	for _, b := range r.binaries {
		sum, err := sha256Of(b.path)
		if err != nil {
			return err
		}
		identity.WriteString(" " + sum)
		var parts []string
		for _, m := range modulesOf(b) {
			parts = append(parts, goPURL(m.Path, m.Version))
		}
		ref, platform := "binary:"+string(b.target), &[]cdx.Property{{Name: "gregor:platform", Value: string(b.target)}}
		addProduct(cdx.Component{BOMRef: ref, Type: cdx.ComponentTypeFile, Name: b.target.executable(), Hashes: sha256Hash(sum), Properties: platform}, parts)

		if r.wants(kindImage) && kindImage.existsFor(b.target) {
			parts := []string{ref}
			for _, p := range image.Packages(b.target.arch()) {
				components, parts = append(components, packageComponent(p)), append(parts, p.PURL())
				identity.WriteString(" " + p.SHA256)
			}
			addProduct(cdx.Component{BOMRef: "image:" + string(b.target), Type: cdx.ComponentTypeContainer, Name: "gregor", Properties: platform}, parts)
		}
	}
	for _, m := range r.modules {
		components = append(components, moduleComponent(m))
	}
	slices.SortFunc(components, func(a, b cdx.Component) int { return strings.Compare(a.BOMRef, b.BOMRef) })
	components = slices.CompactFunc(components, func(a, b cdx.Component) bool { return a.BOMRef == b.BOMRef }) // images share packages
	graph = append(graph, cdx.Dependency{Ref: gregor.BOMRef, Dependencies: &products})

	bom := cdx.NewBOM()
	bom.SerialNumber = uuid.NewSHA1(uuid.NameSpaceURL, []byte(identity.String())).URN() // a random one would not be reproducible
	bom.Metadata = &cdx.Metadata{Timestamp: r.source.time.Format(time.RFC3339), Component: &gregor}
	bom.Components, bom.Dependencies = &components, &graph
	return createFile(path, func(w io.Writer) error {
		return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).SetEscapeHTML(false).EncodeVersion(bom, cdx.SpecVersion1_6)
	})
}

func goPURL(module, version string) string {
	return "pkg:golang/" + module + "@" + strings.ReplaceAll(version, "+", "%2B")
}

func sha256Hash(sum string) *[]cdx.Hash {
	return &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: sum}}
}

func moduleComponent(m linkedModule) cdx.Component {
	purl := goPURL(m.Path, m.Version)
	c := cdx.Component{BOMRef: purl, PackageURL: purl, Type: cdx.ComponentTypeLibrary, Name: m.Path, Version: m.Version}
	if m.Sum != "" { // a hash of the module's tree, so not one of CycloneDX's file hashes
		c.Properties = &[]cdx.Property{{Name: "gregor:go.sum", Value: m.Sum}}
	}
	var licenses cdx.Licenses
	for _, id := range licenseIDs(m) {
		licenses = append(licenses, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	if licenses != nil {
		c.Licenses = &licenses
	}
	return c
}

// licenseIDs returns the SPDX identifiers of the licenses that are recognized in the root of a module.
func licenseIDs(m linkedModule) (ids []string) {
	for _, f := range m.licenses {
		if path.Dir(f.name) != "." || f.name == "PATENTS" { // Go's patent grant has no SPDX identifier
			continue
		}
		for _, match := range licensecheck.Scan(f.data).Match {
			ids = append(ids, match.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func packageComponent(p image.Package) cdx.Component {
	return cdx.Component{
		BOMRef: p.PURL(), PackageURL: p.PURL(), Type: cdx.ComponentTypeApplication, Name: p.Name, Version: p.Version,
		Hashes: sha256Hash(p.SHA256), Licenses: &cdx.Licenses{{Expression: p.License}},
	}
}
