package dashboard

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"sync"
)

//go:embed static
var staticFiles embed.FS

const staticPath = Path + "static/"

// staticTypes are fixed here, since those of package mime come from the machine.
var staticTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// staticVersion changes with any of the files, so browsers may keep them for good.
var staticVersion = sync.OnceValue(func() string {
	sum := sha256.New()
	names, _ := fs.Glob(staticFiles, "static/*") // the pattern is valid
	for _, name := range names {
		text, _ := staticFiles.ReadFile(name) // it is embedded
		sum.Write(text)
	}
	return hex.EncodeToString(sum.Sum(nil)[:6])
})

// asset returns the address of a static file.
func asset(name string) string { return staticPath + name + "?v=" + staticVersion() }

// serveStatic needs no credential: the files are the same in every copy of weir.
func serveStatic(w http.ResponseWriter, r *http.Request) {
	text, err := staticFiles.ReadFile("static/" + r.PathValue("file"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if r.URL.Query().Get("v") == staticVersion() { // during an upgrade, the page may be of another release
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	w.Header().Set("Content-Type", staticTypes[path.Ext(r.PathValue("file"))])
	_, _ = w.Write(text) // an error means that the browser has disconnected
}
