#!/usr/bin/env bash
# Pushes images and chart, and writes all files of a release into dist. `make release` runs it after `make dist`.
# With the argument `check`, it only checks its tools.
set -euo pipefail

check() {
  local missing=()
  # The arguments are the message, and a command that must succeed.
  need() { "${@:2}" >/dev/null 2>&1 || missing+=("$1"); }
  need "cannot find go: install it from https://go.dev/dl/" command -v go
  need "cannot find helm: install it from https://helm.sh/docs/intro/install/" command -v helm
  need "cannot find sha256sum: install coreutils" command -v sha256sum
  need "cannot run $PYTHON as Python 3.14 or later: name another with PYTHON=" \
    "$PYTHON" -c 'import sys; sys.exit(sys.version_info < (3, 14))'
  need "$PYTHON has no pip: install it (python3-pip in Debian), or name another with PYTHON=" "$PYTHON" -m pip --version
  [ -z "${COSIGN_KEY:-}" ] || need "cannot find cosign: install it, or leave COSIGN_KEY empty" command -v cosign
  case $BUILDER in
    docker) need "cannot build with docker: start it, install docker-buildx, and check that \`docker buildx inspect\` works" \
      docker buildx inspect ;;
    podman | buildah) need "cannot find $BUILDER: install it, or name another with BUILDER=" command -v "$BUILDER" ;;
    *) missing+=("BUILDER is '$BUILDER': must be docker, podman or buildah, and be installed") ;;
  esac
  [ ${#missing[@]} = 0 ] || { printf 'release: %s\n' "${missing[@]}" >&2; exit 1; }
}
if [ "${1:-}" = check ]; then check; exit; fi

name=$REGISTRY/hotupgrade
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
read -ra cosign_options <<<"${COSIGN_OPTIONS:-}"

# First, so that nothing is pushed if pip cannot download what it needs.
"$PYTHON" -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir dist .
deploy/push-images.sh "$work"
by_digest() { echo "$name/$1@$(cat "$work/$1.digest")"; }
for image in launcher agent operator; do
  cp "$work/hotupgrade-$image.cdx.json" "dist/hotupgrade-$image-$TAG.cdx.json"
  by_digest $image >>dist/images.txt
done

cp -R charts/hotupgrade "$work/chart"
sed -e "s|^  registry: \"\".*|  registry: \"$REGISTRY\"|" \
  -e "/^  operator:/,/digest:/s|digest: \"\"|digest: \"$(cat "$work/operator.digest")\"|" \
  -e "/^  agent:/,/digest:/s|digest: \"\"|digest: \"$(cat "$work/agent.digest")\"|" \
  charts/hotupgrade/values.yaml >"$work/chart/values.yaml"
helm package "$work/chart" --version "$TAG" --app-version "$TAG" --destination dist
helm push "dist/hotupgrade-$TAG.tgz" "oci://$name/charts" ${PLAIN_HTTP:+--plain-http} 2>&1 | tee "$work/pushed"
echo "$name/charts/hotupgrade@$(sed -n 's/^Digest: //p' "$work/pushed")" >>dist/images.txt

sed -e '/^#.*registry.example.com/d' -e "s|registry.example.com/hotupgrade/operator:[^\"]*|$(by_digest operator)|" \
  -e "s|registry.example.com/hotupgrade/agent:[^\"]*|$(by_digest agent)|" deploy/hotupgrade.yaml >dist/hotupgrade.yaml
(cd dist && LC_ALL=C sh -c 'sha256sum hotupgrade* images.txt' >SHA256SUMS)

if [ -n "${COSIGN_KEY:-}" ]; then
  sign=(--yes --key "$COSIGN_KEY" ${cosign_options[@]+"${cosign_options[@]}"})
  xargs cosign sign "${sign[@]}" ${PLAIN_HTTP:+--allow-http-registry} <dist/images.txt
  cosign sign-blob "${sign[@]}" --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS
else
  echo "Nothing was signed, because COSIGN_KEY is empty."
fi
echo "Install it: helm install hotupgrade oci://$name/charts/hotupgrade --version $TAG${PLAIN_HTTP:+ --plain-http}" \
  "--namespace hotupgrade-system --create-namespace --set images.all=true --wait"
