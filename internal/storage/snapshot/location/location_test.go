package location

import (
	"reflect"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/storage/snapshot/redis"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Location{
		"":                         {},
		"file:/var/lib/weir":       {text: "file:/var/lib/weir", dir: "/var/lib/weir"},
		"file:///var/lib/weir":     {text: "file:/var/lib/weir", dir: "/var/lib/weir"},
		"FILE:Copies":              {text: "file:Copies", dir: "Copies"},
		"REDISS://:P@a":            {text: "rediss://a:6379/0?prefix=weir", redis: redis.Config{Addrs: []string{"a:6379"}, Password: "P", TLS: true, Prefix: "weir"}},
		"file:copies":              {text: "file:copies", dir: "copies"},
		"redis://cache":            {text: "redis://cache:6379/0?prefix=weir", redis: redis.Config{Addrs: []string{"cache:6379"}, Prefix: "weir"}},
		"valkeys://cache":          {text: "rediss://cache:6379/0?prefix=weir", redis: redis.Config{Addrs: []string{"cache:6379"}, TLS: true, Prefix: "weir"}},
		"redis://u:p@w@a:1/3":      {text: "redis://a:1/3?prefix=weir", redis: redis.Config{Addrs: []string{"a:1"}, Username: "u", Password: "p@w", DB: 3, Prefix: "weir"}},
		"rediss://:p@a?prefix=x":   {text: "rediss://a:6379/0?prefix=x", redis: redis.Config{Addrs: []string{"a:6379"}, Password: "p", TLS: true, Prefix: "x"}},
		"redis://a:1,b:2?master=m": {text: "redis://a:1,b:2/0?prefix=weir", redis: redis.Config{Addrs: []string{"a:1", "b:2"}, MasterName: "m", Prefix: "weir"}},
		"redis://a,b/?cluster=1":   {text: "redis://a:6379,b:6379/0?prefix=weir", redis: redis.Config{Addrs: []string{"a:6379", "b:6379"}, Cluster: true, Prefix: "weir"}},
	} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"file:": "names no directory", "file://host/dir": "names a host", "/var/lib/weir": "is no place", "s3://bucket": "is no place",
		"redis:a": "two slashes", "redis://": "a host is missing", "redis://:secret@": "a host is missing", "redis://a/x": `database "x"`, "redis://a?ttl=1": `unknown parameter "ttl"`,
		"redis://a,b": "several hosts", "redis://a?prefix=": "prefix is empty", "redis://a/1?cluster=true": "database 0", "redis://u:secret%zz@a": "no URL",
		"reddis://u:secret@a": "is no place", "u:secret@a": "is no place", "reddis://a?password=secret": "is no place", "file://u:secret@a": "names a host",
		"redis://u:x/secret=@a": "%2F", "redis://u:x?secret@a": "%3F", "redis://u:x?secret=y@a": "%3F", "redis://u:x/secret?y=z@a": "%2F",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
