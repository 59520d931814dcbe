package repo

import (
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// A linter would skip a file or folder that has moved, without an error.
func TestLintersNamePathsThatExist(t *testing.T) {
	t.Parallel()
	var config struct {
		Linters struct {
			Exclusions struct{ Rules []map[string]any }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".golangci.yml")), &config); err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, rule := range config.Linters.Exclusions.Rules {
		if pattern, ok := rule["path-except"].(string); ok {
			paths = append(paths, strings.Split(strings.Trim(pattern, "^()"), "|")...)
		}
	}
	if len(paths) == 0 {
		t.Fatal(".golangci.yml restricts no linter to some paths")
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			t.Errorf(".golangci.yml: %v", err)
		}
	}
}
