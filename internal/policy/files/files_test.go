package files_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/files"
)

func TestRead(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("policies/b.yml", "b")
	write("policies/a/a.YAML", "a")
	write("policies/README.md", "no document")
	big, huge := write("big.yaml", ""), write("huge.yaml", "")
	if err := errors.Join(os.Truncate(big, bounds.MaxChange+1), os.Truncate(huge, 4*bounds.MaxChange)); err != nil {
		t.Fatal(err)
	}
	one := write("one.txt", "one")

	texts, err := files.Read([]string{filepath.Join(dir, "policies"), "-", one}, strings.NewReader("in"))
	var got []string
	for _, text := range texts {
		got = append(got, filepath.Base(text.Name)+"="+string(text.Text))
	}
	if want := "a.YAML=a b.yml=b standard input=in one.txt=one"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
	for path, want := range map[string]string{
		t.TempDir():                    "holds no .yaml",
		filepath.Join(dir, "none.yml"): "none.yml",
		big:                            "more than 64 MiB",
		huge:                           "more than 64 MiB",
		"-":                            "-: no such file",
	} {
		if _, err := files.Read([]string{path}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

func TestForeign(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {
			"check:\r\n  script: [weir policy validate .]\r\n",
			"---\napiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n",
			"resources:\n  limits: {cpu: {{ .Values.cpu }}}\n",
			"main:\n  image: weir\n",
			"- {domain: shop, client: {limits: {p/1: {rate: 5/s}}}, want: {pace: gold}}\n",
			"- hosts: all\n",
			"# weir: ignore\npolicies: /etc/weir/policies\n",
		},
		false: {
			"", "# a comment\n", "dom", "404: Not Found", "<html>", "domain: shop\n", "Domian: shop\npolices: []\n",
			"domain shop\npolicies: []\n", "  domain: shop\n  policies: []\n", `{"domain": "shop", "policies": []}`,
			"- domain: shop\n  policies: []\n",
			"- {name: p, limits: [{algorithm: token_bucket}]}\n",
			"name: shop\nrules:\n  - limits: [{rate: 5/s}]\n",
			"kind: Kustomization\n---\ndomain: shop\npolicies: []\n",
		},
	} {
		for _, text := range texts {
			if got := files.Foreign([]byte(text)); got != want {
				t.Errorf("Foreign(%q) = %t, want %t", text, got, want)
			}
		}
	}
}
