package dirfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// CheckCreatable returns why this process could not make a folder, if it is missing, and create files in it. It writes nothing.
func CheckCreatable(folder string) error {
	info, err := os.Stat(folder)
	switch parent := filepath.Dir(folder); {
	case errors.Is(err, fs.ErrNotExist) && parent != folder:
		return CheckCreatable(parent)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a folder", folder)
	}
	return MayWrite(folder)
}
