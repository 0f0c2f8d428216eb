package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// consoleLicenses is written by the console's bundler. It lists exactly the npm packages whose code is in the binary.
const consoleLicenses = "web/dist/assets/licenses.txt"

var (
	licenseHeading = regexp.MustCompile(`(?m)^## (\S+) - (\S+) \((.+)\)$`)
	purlEscaper    = strings.NewReplacer("@", "%40", "+", "%2B")
)

// sbom returns a CycloneDX document with the Go modules of all binaries and the npm packages of the console.
func (r release) sbom(binaries []binary) ([]member, error) {
	libraries, err := consolePackages()
	if err != nil {
		return nil, err
	}
	var module string
	for _, b := range binaries {
		info, err := buildinfo.Read(bytes.NewReader(b.content))
		if err != nil {
			return nil, fmt.Errorf("read the modules of %s/%s: %w", b.system, b.arch, err)
		}
		module = info.Main.Path
		// Vulnerability databases list the standard library under this name.
		goVersion, _, _ := strings.Cut(strings.TrimPrefix(info.GoVersion, "go"), " ")
		libraries = append(libraries, component("golang", "stdlib", goVersion))
		for _, m := range info.Deps {
			m = cmp.Or(m.Replace, m)
			libraries = append(libraries, component("golang", m.Path, m.Version))
		}
	}
	unique := map[string]object{}
	for _, c := range libraries {
		unique[c["purl"].(string)] = c
	}
	references := slices.Sorted(maps.Keys(unique))
	var components []object
	for _, reference := range references {
		components = append(components, unique[reference])
	}
	pawl := component("golang", module, "v"+r.version)
	pawl["type"], pawl["licenses"] = "application", []object{{"expression": license}}
	document := object{
		"bomFormat":    "CycloneDX",
		"specVersion":  "1.6",
		"version":      1,
		"metadata":     object{"component": pawl},
		"components":   components,
		"dependencies": []object{{"ref": pawl["bom-ref"], "dependsOn": references}},
	}
	document["serialNumber"] = serialNumber(encode(document))
	return []member{{"pawl_" + r.version + "_sbom.cdx.json", 0o644, encode(document)}}, nil
}

func consolePackages() ([]object, error) {
	text, err := os.ReadFile(consoleLicenses)
	if err != nil {
		return nil, err
	}
	var packages []object
	for _, m := range licenseHeading.FindAllStringSubmatch(string(text), -1) {
		c := component("npm", m[1], m[2])
		c["licenses"] = []object{{"expression": m[3]}}
		packages = append(packages, c)
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("%s lists no package", consoleLicenses)
	}
	return packages, nil
}

func component(ecosystem, name, version string) object {
	purl := "pkg:" + ecosystem + "/" + purlEscaper.Replace(name) + "@" + purlEscaper.Replace(version)
	return object{"type": "library", "bom-ref": purl, "purl": purl, "name": name, "version": version}
}

// serialNumber derives a version 8 UUID from the document, because a random one would not be reproducible.
func serialNumber(document []byte) string {
	h := sha256.Sum256(document)
	h[6], h[8] = h[6]&0x0f|0x80, h[8]&0x3f|0x80
	return fmt.Sprintf("urn:uuid:%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])
}
