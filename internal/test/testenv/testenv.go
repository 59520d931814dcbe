// Package testenv makes a test binary independent of the user who runs it.
//
// Importing it removes the variables that configure weir, replaces the home folder, and fixes the seed of property tests.
// Child processes inherit that environment. Only tests and package suite may import it, because the tests of other
// modules must keep their environment when they import a package such as nodetest.
package testenv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// isolatedVariable is set for the children of a test. A test binary that runs as such a child keeps what it was given.
const isolatedVariable = "TEST_ENV_ISOLATED"

// CacheVariable has the user's cache directory, for what tests keep between their runs.
const CacheVariable = "TEST_CACHE_HOME"

// userVariable matches the variables that weir reads, and those that lead other programs to the user's settings.
var userVariable = regexp.MustCompile(`^(WEIR_.*|OTEL_.*|COMP_LINE|COLUMNS|NOTIFY_SOCKET|JOURNAL_STREAM|STATE_DIRECTORY|` +
	`XDG_(CACHE|CONFIG|DATA|STATE)_HOME|CURL_HOME|REDISCLI_.*)$`)

func init() {
	if err := errors.Join(isolate(), fixSeed()); err != nil {
		panic(fmt.Errorf("set up the environment of tests: %w", err))
	}
}

func isolate() error {
	if os.Getenv(isolatedVariable) != "" {
		return nil
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	set, err := toolchainVariables()
	if err != nil {
		return err
	}
	// Programs create the folder if they need it, and go test removes it with the binary.
	set["HOME"], set[isolatedVariable] = binary+".home", "1"
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); userVariable.MatchString(name) {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	for name, value := range set {
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}

// toolchainFiles has the default, below the home folder, of each variable that builds and downloads need.
var toolchainFiles = map[string]string{
	"NETRC": ".netrc", "GIT_CONFIG_GLOBAL": ".gitconfig", "DOCKER_CONFIG": ".docker",
}

// toolchainVariables returns the variables with which toolchains find their caches and settings from another home folder.
func toolchainVariables() (map[string]string, error) {
	set := map[string]string{}
	for name, file := range toolchainFiles {
		if home := os.Getenv("HOME"); home != "" && os.Getenv(name) == "" {
			set[name] = filepath.Join(home, file)
		}
	}
	if cache, err := os.UserCacheDir(); err == nil { // clients save their rules there, so tests get an empty one
		for name, folder := range map[string]string{CacheVariable: "", "UV_CACHE_DIR": "uv", "PIP_CACHE_DIR": "pip"} {
			set[name] = cmp.Or(os.Getenv(name), filepath.Join(cache, folder))
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "go", "env", "-json", "GOCACHE", "GOENV", "GOMODCACHE", "GOPATH").Output()
	if errors.Is(err, exec.ErrNotFound) { // a compiled test can run without Go
		return set, nil
	}
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	err = json.Unmarshal(out, &set)
	return set, err
}
