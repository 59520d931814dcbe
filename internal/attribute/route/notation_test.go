package route

import (
	"strings"
	"testing"
)

func TestExpandParameters(t *testing.T) {
	for path, want := range map[string]string{
		"/users/{id}":                  "/users/*",
		"/users/:id/":                  "/users/*/",
		"/{org}/:repo/{pull-number}/x": "/*/*/*/x",
		"/:user-id/{book.name}/{año}":  "/*/*/*",
	} {
		if got := ExpandParameters(path); got != want {
			t.Errorf("ExpandParameters(%q) = %q, want %q", path, got, want)
		}
		if why := AdviseExpanded(path); why != "" {
			t.Errorf("AdviseExpanded(%q) = %q, want no advice", path, why)
		}
		if why := AdvisePath(path); why != "" {
			t.Errorf("AdvisePath(%q) = %q, want no advice", path, why)
		}
	}
	for _, path := range []string{"/v1/users:get", "/{id}.json", "/{path...}", "/{id:[0-9]+}", "/{a,b}", "/{}", "/:", "/:id*"} {
		if got := ExpandParameters(path); got != path {
			t.Errorf("ExpandParameters(%q) = %q, want no change", path, got)
		}
	}
}

func TestOtherNotations(t *testing.T) {
	for path, want := range map[string]string{
		"/users/[id]":                 `"/users/*"`,
		"/users/<id>":                 `"/users/*"`,
		"/users/<int:id>/posts":       `"/users/*/posts"`,
		"/users/<int(min=1):id>":      `"/users/*"`,
		"/users/{id:[0-9]+}":          `"/users/*"`,
		"/users/{id:[0-9]{2,4}}/x":    `"/users/*/x"`,
		"/users/{id:[^/]+}":           `"/users/*"`,
		`/users/:id(\d+)`:             `"/users/*"`,
		"/users/${id}":                `"/users/*"`,
		"/users/{{id}}":               `"/users/*"`,
		"/users/{id}.json":            `"/users/*.json"`,
		"/users/{id}:cancel":          `"/users/*:cancel"`,
		"/v{major}{minor}/users":      `"/v*/users"`,
		"/v[12]/**":                   `"/v*/**"`,
		"/flights/:from-:to":          `"/flights/*-*"`,
		"/@:user":                     `"/@*"`,
		"/v1/{name=shelves/*}":        `"/v1/shelves/*"`,
		"/users/{$}":                  `"/users/"`,
		"/files/{path...}":            `"/files/**"`,
		"/files/{proxy+}":             `"/files/**"`,
		"/files/{*path}":              `"/files/**"`,
		"/files{/*path}":              `"/files/**"`,
		"/files/{path:.*}":            `"/files/**"`,
		"/files/<path:name>":          `"/files/**"`,
		"/files/[...slug]":            `"/files/**"`,
		"/files/[[...slug]]":          `"/files/**"`,
		"/files/:path*":               `"/files/**"`,
		"/users/{id}/.*":              `"/users/*/**"`,
		"/users/[0-9]+":               `"/users/*"`,
		"/years/[0-9]{4}":             `"/years/*"`,
		"/login(.:format)":            `"/login" and "/login.*"`,
		"/**.{css,js}":                `"/**.css" and "/**.js"`,
		"/{a,b}/{c|d}":                `"/a/c", "/a/d", "/b/c" and "/b/d"`,
		"/v1/**,/v2/**":               `"/v1/**" and "/v2/**"`,
		"/{a,b,c}{d,e,f}{g,h}{i,j,k}": `"/adgi", "/adgj", "/adgk", "/adhi", "/adhj", "/adhk", "/aegi", "/aegj" and so on`,
	} {
		for _, why := range []string{AdvisePath(path), AdviseExpanded(path)} {
			if !strings.HasSuffix(why, ": write "+want) {
				t.Errorf("%s: got %q, want the advice %s", path, why, want)
			}
		}
	}
}

func TestAStarBeforeANameHasTwoReadings(t *testing.T) {
	for _, tt := range []struct{ path, anySegments, anyDepth, oneSegment, expr string }{
		{"/match/*b", "/match/**", "/match/**b", "/match/*", `^/match/[^/]*b$`},
		{"/v1.0/{id}/*rest", "/v1.0/*/**", "/v1.0/*/**rest", "/v1.0/*/*", `^/v1\\.0/[^/]*/[^/]*rest$`},
		{"/books/*section/:title", "/books/**/*", "/books/**section/*", "/books/*/*", `^/books/[^/]*section/[^/]*$`},
	} {
		want := `: write "` + tt.anySegments + `" for any segments, or "` + tt.anyDepth + `" for that ending at any depth`
		if got := AdviseExpanded(tt.path); !strings.HasSuffix(got, want) {
			t.Errorf("AdviseExpanded(%q) = %s, want %s", tt.path, got, want)
		}
		want += `, or "` + tt.oneSegment + `" with when: 'attr["path"].matches("` + tt.expr + `")' for that ending in one segment`
		if got := AdvisePath(tt.path); !strings.HasSuffix(got, want) {
			t.Errorf("AdvisePath(%q) = %s, want %s", tt.path, got, want)
		}
		if got := AdvisePath(tt.anySegments) + AdvisePath(tt.anyDepth) + AdvisePath(tt.oneSegment); got != "" {
			t.Errorf("%s: a suggestion is refused too: %s", tt.path, got)
		}
	}
}

func TestGlobsGetNoAdvice(t *testing.T) {
	for _, path := range []string{
		"/", "/**", "/v1/*", "/v1/*/", "/**/*.php", "/*.json", "/*-admin", "/login**", "/login.**", "/**admin", "/.*", "/**/.*",
		"/index.*", "/v1/users:batchGet", "/v1/*:cancel", "/$metadata", "/Go_(game)", "/c++", "/a,b", "/@me", "/pkg.Service/*",
		"/*Service/*", "/api/*Service/**", "/v1/*Batch", "/api/*service/**", "/**/*login",
	} {
		if why := AdvisePath(path) + AdviseExpanded(path); why != "" {
			t.Errorf("%s: got %q, want no advice", path, why)
		}
	}
}

func TestAdviceOfOneCaller(t *testing.T) {
	for _, tt := range []struct{ got, want string }{
		{AdvisePath("/(a|b)/c"), `write when: 'attr["path"].matches("/(a|b)/c")'`},
		{AdviseExpanded("/(a|b)/c"), "write one route for each alternative"},
		{AdviseExpanded("/a//b/**"), `write "/a/b/**"`},
		{AdviseExpanded("/a/./b"), `write "/a/b"`},
		{AdviseMethod("ANY", "/x"), `leave it out to match every method, as in "/x"`},
		{AdviseMethod("ALL", "/x/[id]"), `as in "/x/*"`},
		{AdviseMethod("PSOT", "/x"), "check its spelling"},
		{AdviseMethod("POST", "/x") + AdviseMethod("", "/x"), ""},
		{AdviseTemplate("/users/:id/posts/{post}"), `write "/users/{name}/posts/{post}"`},
		{AdviseTemplate("/users/<int:id>/[tab]"), `write "/users/{name}/{name}"`},
		{AdviseTemplate("/files/{path...}"), `write "/files/**"`},
		{AdviseTemplate("/v1/{id}/a:get/**") + AdviseTemplate("/v1/{id:[0-9]+}/"), ""},
	} {
		if (tt.want == "") != (tt.got == "") || !strings.Contains(tt.got, tt.want) {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}

func TestSplitNamesTheFault(t *testing.T) {
	for text, want := range map[string]string{
		"GET,POST /login":                  `it has several methods: write "GET /login" and "POST /login"`,
		"get|post /login":                  `it has several methods: write "GET /login" and "POST /login"`,
		"[GET, PUT] /users/{id}":           `it has several methods: write "GET /users/*" and "PUT /users/*"`,
		"* /login":                         `a route for every method has no method: write "/login"`,
		"POST:/login":                      `followed by a space: write "POST /login"`,
		"/login POST":                      `followed by a space: write "POST /login"`,
		"https://shop.example/v1/**":       `it has a scheme or a host: write "/v1/**"`,
		"POST http://localhost:80/login?a": `it has a scheme or a host: write "POST /login"`,
		"GET shop.example/users/{id}":      `it has a scheme or a host: write "GET /users/*"`,
		"^/api/.*":                         `it is a regular expression, but paths are globs: write "/api/**"`,
		`/users/(?P<id>\d+)`:               "it is a regular expression, but paths are globs: write one route for each",
		"^~ /api/":                         `it has a modifier of nginx: write "/api/**"`,
		"= /login":                         `it has a modifier of nginx: write "/login"`,
		"/users/:id?":                      `it has an optional parameter: write "/users" and "/users/*"`,
		"/users/{id?}":                     `it has an optional parameter: write "/users" and "/users/*"`,
		"GET /search?q=*":                  `without query and escapes, and without # and ;: write "GET /search"`,
		"/caf%C3%A9":                       `without query and escapes: write "/café"`,
		"/a, /b":                           `it has several paths: write "/a" and "/b"`,
		"POST\u00a0/login":                 "the invisible character U+00A0: remove that",
		"“POST /login”":                    "it has curly quotes",
		"POST /login POST /signup":         "it has several routes",
		"/my files":                        `a space in its path: write "/my*files"`,
		"POST login":                       `a path begins with a slash: write "POST /login"`,
		"posts/{id}":                       `a path begins with a slash: write "/posts/*"`,
		"delete-account":                   `a path begins with a slash: write "/delete-account"`,
		"*":                                `a path begins with a slash: write "/**"`,
		"*.php":                            `a path begins with a slash: write "/**.php"`,
		"/100%":                            "write one as /v1/** or 'POST /login'",
		"":                                 "write one as /v1/** or 'POST /login'",
	} {
		if _, _, err := Split(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Split(%q) = %v, want %s", text, err, want)
		}
	}
}

// No text makes the advice panic, or grow without a bound.
func FuzzAdvice(f *testing.F) {
	for _, seed := range []string{"GET,POST /a/{b,c}/:d?", "^/a/[0-9]+$", "/" + strings.Repeat("{a,b}", 400), "/{,}", "GET"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		messages := []string{AdvisePath(text), AdviseExpanded(text), AdviseTemplate(text)}
		if _, _, err := Split(text); err != nil {
			messages = append(messages, err.Error())
		}
		for _, message := range messages {
			if len(message) > 4096 {
				t.Errorf("%q: the advice has %d bytes", text, len(message))
			}
		}
	})
}
