package monitoring

import (
	"log"
	"os"
	"testing"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

// TestMain runs the tests in the folder of the rules.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../../deploy/prometheus"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
