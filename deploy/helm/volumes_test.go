package helm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A source is a Secret or ConfigMap whose keys are files of a volume.
type source struct {
	name   string
	secret bool
	items  []corev1.KeyToPath // nil = all keys
	mode   *int32             // nil = 0644
}

func sourcesOf(v corev1.Volume) (sources []source) {
	switch {
	case v.ConfigMap != nil:
		return []source{{v.ConfigMap.Name, false, v.ConfigMap.Items, v.ConfigMap.DefaultMode}}
	case v.Secret != nil:
		return []source{{v.Secret.SecretName, true, v.Secret.Items, v.Secret.DefaultMode}}
	case v.Projected != nil:
		for _, s := range v.Projected.Sources {
			if s.DownwardAPI != nil {
				continue
			}
			if s.ConfigMap != nil {
				sources = append(sources, source{s.ConfigMap.Name, false, s.ConfigMap.Items, v.Projected.DefaultMode})
				continue
			}
			sources = append(sources, source{s.Secret.Name, true, s.Secret.Items, v.Projected.DefaultMode})
		}
	}
	return sources
}

// files returns the files of a source by their paths.
func (s source) files(list objects) (map[string][]byte, error) {
	data := map[string][]byte{}
	if secret := named[*corev1.Secret](list, s.name); s.secret && secret != nil {
		data = secret.Data
	} else if config := named[*corev1.ConfigMap](list, s.name); !s.secret && config != nil {
		for key, text := range config.Data {
			data[key] = []byte(text)
		}
	} else {
		return nil, fmt.Errorf("there is no %s to mount", s.name)
	}
	if s.items == nil {
		return data, nil
	}
	files := map[string][]byte{}
	for _, item := range s.items {
		if files[item.Path] = data[item.Key]; data[item.Key] == nil {
			return nil, fmt.Errorf("%s has no key %s", s.name, item.Key)
		}
	}
	return files, nil
}

// podFields returns the fields of a pod by the paths of the downward API.
func podFields(name, ip string, meta metav1.ObjectMeta) map[string]string {
	fields := map[string]string{"metadata.name": name, "status.podIP": ip}
	for key, value := range meta.Labels {
		fields["metadata.labels['"+key+"']"] = value
	}
	for key, value := range meta.Annotations {
		fields["metadata.annotations['"+key+"']"] = value
	}
	return fields
}

// writeFields writes the files that a volume has from the downward API.
func writeFields(dir string, v corev1.Volume, fields map[string]string) (err error) {
	if v.Projected == nil {
		return nil
	}
	for _, s := range v.Projected.Sources {
		if s.DownwardAPI == nil {
			continue
		}
		for _, item := range s.DownwardAPI.Items {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, item.Path), []byte(fields[item.FieldRef.FieldPath]), 0o644))
		}
	}
	return err
}

var reference = regexp.MustCompile(`\$\((\w+)\)`)

// commandOf returns the variables and the arguments of a container as the kubelet resolves them.
func commandOf(c corev1.Container, fields map[string]string, list objects) (variables, args []string) {
	env := map[string]string{}
	expand := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(ref string) string { return cmp.Or(env[ref[2:len(ref)-1]], ref) })
	}
	for _, e := range c.Env {
		switch from := e.ValueFrom; {
		case from == nil:
			env[e.Name] = expand(e.Value)
		case from.FieldRef != nil:
			env[e.Name] = fields[from.FieldRef.FieldPath]
		default:
			config := named[*corev1.ConfigMap](list, from.ConfigMapKeyRef.Name)
			missing := config == nil || config.Data[from.ConfigMapKeyRef.Key] == ""
			if missing && *from.ConfigMapKeyRef.Optional {
				continue
			}
			env[e.Name] = config.Data[from.ConfigMapKeyRef.Key]
		}
		variables = append(variables, e.Name+"="+env[e.Name])
	}
	for _, arg := range c.Args {
		args = append(args, expand(arg))
	}
	return variables, args
}

// makeVolume makes a directory as fsGroup leaves it: root's, and open to the group. Without root, it stays the user's.
func makeVolume(dir string, group int) error {
	if os.Geteuid() != 0 {
		return os.MkdirAll(dir, 0o755)
	}
	return errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, 0, group), os.Chmod(dir, fs.ModeSetgid|0o775))
}

// project writes or updates a volume of sources as the kubelet does: each file is a link through ..data, which is
// swapped for a link to a new hidden directory.
func project(dir string, group int, sources []source, list objects) error {
	hidden, err := os.MkdirTemp(dir, "..version")
	if err != nil {
		return err
	}
	errs := []error{makeVolume(hidden, group)}
	var names []string
	for _, s := range sources {
		files, err := s.files(list)
		errs = append(errs, err)
		mode := fs.FileMode(0o644)
		if s.mode != nil {
			mode = fs.FileMode(*s.mode)
		}
		for name, text := range files {
			names = append(names, name)
			path := filepath.Join(hidden, name)
			errs = append(errs, os.WriteFile(path, text, mode), os.Chmod(path, mode))
		}
	}
	next := filepath.Join(dir, "..data_tmp")
	errs = append(errs, os.Symlink(filepath.Base(hidden), next), os.Rename(next, filepath.Join(dir, "..data")))
	for _, name := range names {
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !errors.Is(err, fs.ErrExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
