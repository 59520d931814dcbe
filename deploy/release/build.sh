#!/usr/bin/env bash
# Builds what weir is installed from. The Makefile runs it, and docs/internals/releasing.md lists the files.
#
#   build.sh release     archives, packages, images, SBOMs and checksums in dist/release/VERSION
#   build.sh packages    the same without SBOMs, whose tool takes long to compile
#   build.sh image       the image IMAGE, around the binary dist/image/weir
#   build.sh sbom        dist/weir.cdx.json
#
# VERSION            v1.2.3 or v1.2.3-rc.1; optional for image and sbom
# PLATFORMS          some of the six below, separated by spaces or commas
# SOURCE_DATE_EPOCH  the time of all files, in seconds; that of the last commit by default
# LEAST_GO           the oldest Go that may build a release; by default the one that weir is tested with
# TRIMPATH           empty to build without -trimpath, which shares Go's usual build cache
# CGO                1 to link statically with the C library, for the same reason; for tests only
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
umask 022
export LC_ALL=C TZ=UTC

all_platforms=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64)
read -ra go <<<"${GO:-go}"
read -ra trimpath <<<"${TRIMPATH--trimpath}"

step() { printf '== %s\n' "$*"; }
fail() { printf 'build.sh: %s\n' "$*" >&2; exit 2; }

# -- the input --------------------------------------------------------------------

# read_version sets version to VERSION with a leading v. A pre-release is one word and one number,
# since Go, dpkg and rpm would order other forms differently from each other.
read_version() {
	local n='(0|[1-9][0-9]{0,8})'
	local form="^v?$n\.$n\.$n(-[a-z]{1,20}(\.?$n)?)?\$"
	[[ -n ${VERSION:-} ]] || fail "VERSION is missing: run make release VERSION=v1.2.3"
	[[ $VERSION =~ $form ]] ||
		fail "VERSION '${VERSION:0:80}' is not a version: write v1.2.3, or v1.2.3-rc.1 for a pre-release"
	version=v${VERSION#v}
}

# read_platforms sets platforms to those that PLATFORMS names, or to all.
read_platforms() {
	local platform
	IFS=', ' read -ra platforms <<<"${PLATFORMS:-}"
	((${#platforms[@]} > 0)) || platforms=("${all_platforms[@]}")
	for platform in "${platforms[@]}"; do
		[[ " ${all_platforms[*]} " == *" $platform "* ]] ||
			fail "PLATFORMS has '${platform:0:80}': choose from ${all_platforms[*]}"
	done
}

# check_go refuses a toolchain that is older than LEAST_GO. A release contains the standard library of its Go, faults included.
check_go() {
	local least=${LEAST_GO:-1.27.5} found
	found=$("${go[@]}" env GOVERSION | grep -Eo '[0-9]+(\.[0-9]+)+' | sed -n 1p)
	printf '%s\n' "${least#go}" "$found" | sort --version-sort --check=quiet ||
		fail "a release needs Go $least or later, and this is $found: install a newer one, or set LEAST_GO=$found"
}

# read_commit sets revision and SOURCE_DATE_EPOCH, also outside a clone.
read_commit() {
	revision=$(git rev-parse HEAD 2>/dev/null) || revision=""
	if [[ -n $revision && -n $(git status --porcelain) ]]; then revision+=-dirty; fi
	export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
	[[ $SOURCE_DATE_EPOCH =~ ^[0-9]{1,10}$ ]] || fail "SOURCE_DATE_EPOCH is not a number of seconds since 1970"
}

# -- the parts --------------------------------------------------------------------

# tool NAME prints the path of a tool of tools/release/go.mod, which is compiled on first use.
tool() { make --silent "dist/tools/$1" >&2 && echo "$PWD/dist/tools/$1"; }

# binary OS ARCH FILE builds FILE, and writes its notices beside it.
binary() {
	local ldflags="-s -w -X github.com/weir-io/weir/internal/cli.release=$version"
	if [[ ${CGO:-0} == 1 ]]; then ldflags+=" -linkmode=external -extldflags '-static -Wl,--no-warnings'"; fi
	CGO_ENABLED=${CGO:-0} GOOS=$1 GOARCH=$2 \
		"${go[@]}" build ${trimpath[@]+"${trimpath[@]}"} -ldflags "$ldflags" -o "$3" ./cmd/weir
	notices "$1" "$2" >"${3%/*}/THIRD_PARTY_NOTICES"
}

# notices OS ARCH prints the licences and notices of all code of others that is linked into a binary.
notices() {
	local module version root dir last="" goroot
	local format='{{with .Module}}{{if not .Main}}{{.Path}}|{{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}'
	echo "weir contains the software below. The source of each Go module is at the address that its name gives."
	echo "The command 'go mod download NAME@VERSION' fetches it."
	goroot=$("${go[@]}" env GOROOT)
	printf '\n=== Go, with its standard library\n'
	licences "$goroot" || licences "$goroot/.." || fail "$goroot has no LICENSE: build with a toolchain from go.dev"
	# A package may have a licence of its own, in its folder or in one between that and the module's.
	CGO_ENABLED=0 GOOS=$1 GOARCH=$2 "${go[@]}" list -deps -f "$format" ./cmd/weir |
		while IFS='|' read -r module version root dir; do
			while [[ $dir == "$root"* ]]; do
				echo "$module $version|$dir"
				dir=${dir%/*}
			done
		done | sort -u |
		while IFS='|' read -r module dir; do
			if [[ $module != "$last" ]]; then printf '\n=== %s\n' "$module"; fi
			licences "$dir" || [[ $module == "$last" ]] || fail "$module has no licence file"
			last=$module
		done
}

# licences DIR prints the licences and notices in DIR, and fails if there are none.
licences() {
	local file code=1
	for file in "$1"/{LICEN[SC]E,[Ll]icen[sc]e,COPYING,NOTICE,PATENTS}*; do
		if [[ -f $file && $file != *.go ]]; then
			printf '\n--- %s\n\n' "${file##*/}"
			cat "$file"
			code=0
		fi
	done
	return $code
}

# archive OS DIR packs DIR, which holds the binary, with the files that go with it.
archive() {
	local os=$1 dir=$2 name=${2##*/}
	cp -R LICENSE README.md deploy/release/completions "$dir"
	if [[ $os == linux ]]; then mkdir "$dir/systemd" && cp deploy/systemd/*.{service,yaml,env} "$dir/systemd"; fi
	chmod -R u=rwX,go=rX "$dir"
	find "$dir" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	if [[ $os == windows ]]; then
		(cd "$work" && find "$name" | sort | zip -q -X -@ "$out/$name.zip")
	else
		tar -C "$work" --format=ustar --sort=name --owner=0 --group=0 --numeric-owner -cf - "$name" |
			gzip -n >"$out/$name.tar.gz"
	fi
}

# packages ARCH DIR makes the .deb and the .rpm from the directory of a Linux archive.
packages() {
	local arch=$1 dir=$2 nfpm format
	nfpm=$(tool nfpm)
	cp -R deploy/release/nfpm.yaml deploy/release/scripts "$dir"
	sed -i 's|^ExecStart=/usr/local/bin/|ExecStart=/usr/bin/|' "$dir"/systemd/*.service
	for format in deb rpm; do
		(cd "$dir" && VERSION=$version ARCH=$arch "$nfpm" package --target "$out/${dir##*/}.$format" >/dev/null)
	done
}

# image ARCH DIR TAG builds an image around DIR/weir.
image() {
	local arch=$1 dir=$2 tag=$3 base="" created
	mkdir -p "$dir/data"
	cp LICENSE Dockerfile "$dir"
	created=$(date -d "@$SOURCE_DATE_EPOCH" +%FT%TZ 2>/dev/null || date -r "$SOURCE_DATE_EPOCH" +%FT%TZ) # GNU, BSD
	# Without BuildKit, Docker gives an image from scratch the engine's architecture, whatever --platform says.
	if [[ $arch != "$(docker version --format '{{.Server.Arch}}')" ]] && ! docker buildx version >/dev/null 2>&1; then
		base=weir-scratch:$arch
		empty_image "$arch" "$dir" "$base"
		sed "s/^FROM scratch/FROM $base/" Dockerfile >"$dir/Dockerfile"
	fi
	docker build --quiet --platform "linux/$arch" --tag "$tag" --build-arg "VERSION=${version:-dev}" \
		--build-arg "REVISION=$revision" --build-arg "CREATED=$created" "$dir"
	if [[ -n $base ]]; then docker image rm "$base" >/dev/null; fi
}

# empty_image ARCH DIR TAG loads an image without files, by way of DIR.
empty_image() {
	printf '{"architecture":"%s","os":"linux","config":{},"rootfs":{"type":"layers"}}' "$1" >"$2/config.json"
	printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":[]}]' "$3" >"$2/manifest.json"
	tar -C "$2" -cf - manifest.json config.json | docker load --quiet >/dev/null
}

# sbom BINARY FILE lists the modules that are linked into the binary. The tool reads their licences
# from the module cache. It runs offline, since it would also download weir itself, at a version that
# is not published; its warnings about weir and the standard library are left out.
sbom() {
	local cyclonedx
	cyclonedx=$(tool cyclonedx-gomod)
	"${go[@]}" version -m "$1" | awk '$1 == "dep" { print $2 }' | xargs "${go[@]}" mod download
	GOPROXY=off GONOPROXY=none GOSUMDB=off "$cyclonedx" bin -json -licenses -std -noserial -notimestamp \
		-version "${version:-v0.0.0-dev}" -output "$2" "$1" 2>&1 | sed '/weir-io\/weir@/d; /std@go/d'
}

# -- a release --------------------------------------------------------------------

# release WITH_SBOM replaces dist/release/VERSION once all of it is built.
release() {
	local with_sbom=$1 with_image=true platform os arch name exe
	[[ $(tar --version) == *"GNU tar"* ]] || fail "a release needs GNU tar, sed and coreutils: build it on Linux"
	[[ ${platforms[*]} != *windows* ]] || command -v zip >/dev/null || fail "the archives for Windows need zip: install it"
	timeout 20 docker version >/dev/null 2>&1 || with_image=false

	mkdir -p dist/release
	work=$(mktemp -d "$PWD/dist/release/.work.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	out=$work/out
	mkdir "$out"
	step "the packages for Python and Node.js"
	sdk/build.sh "$out" "$version"
	step "the jar for Java"
	sdk/java/build.sh "$out" "$version"
	for platform in $(printf '%s\n' "${platforms[@]}" | sort -u); do
		os=${platform%/*} arch=${platform#*/}
		name=weir_${version#v}_${os}_$arch
		exe=$work/$name/weir
		if [[ $os == windows ]]; then exe+=.exe; fi
		step "$platform"
		binary "$os" "$arch" "$exe"
		archive "$os" "$work/$name"
		"${PYTHON:-python3}" deploy/release/pack.py "$work/$name" "$os" "$arch" "${version#v}" "$out"
		if $with_sbom; then sbom "$exe" "$out/$name.cdx.json"; fi
		if [[ $os != linux ]]; then continue; fi
		packages "$arch" "$work/$name"
		if $with_image; then
			image "$arch" "$work/$name" "weir:$version-$arch" >/dev/null
			docker save "weir:$version-$arch" | gzip -n >"$out/$name.image.tar.gz"
			docker image rm "weir:$version-$arch" >/dev/null
		fi
	done
	(cd "$out" && sha256sum weir[_-]* >SHA256SUMS)

	rm -rf "dist/release/$version"
	mv "$out" "dist/release/$version"
	step "dist/release/$version"
	ls "dist/release/$version"
	$with_image || echo "skipped: the images, since no Docker engine answers"
}

version=""
case ${1:-} in
release | packages)
	read_version
	read_platforms
	check_go
	read_commit
	if [[ $1 == release ]]; then release true; else release false; fi
	;;
image | sbom)
	if [[ -n ${VERSION:-} ]]; then read_version; fi
	read_commit
	arch=$("${go[@]}" env GOARCH)
	binary linux "$arch" "dist/$1/weir"
	if [[ $1 == image ]]; then
		image "$arch" dist/image "${IMAGE:-weir:dev}"
	else
		sbom dist/sbom/weir dist/weir.cdx.json
	fi
	;;
*) fail "give one of release, packages, image and sbom" ;;
esac
