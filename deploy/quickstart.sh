#!/usr/bin/env bash
# `make quickstart`; see docs/quickstart.md. Each argument names one step_ function to run.
# Only the steps check, cluster, images and delete use kind or Docker.
set -Eeuo pipefail
cd "$(dirname "$0")/.."

name=hotupgrade-quickstart port=5005
registry=localhost:$port  # the examples name it too
folder=${QUICKSTART_FOLDER:-$PWD/build/quickstart}
export KUBECONFIG=$folder/kubeconfig  # never the user's own cluster
export KIND_EXPERIMENTAL_PROVIDER=docker

title() { printf '\n==> %s\n' "$*"; }
fail() { printf 'quickstart: %s\n' "$@" >&2; exit 1; }
kube() { kubectl "$1" --namespace quickstart "${@:2}"; }
show() { echo "\$ kubectl $*"; kube "$@"; }
logged() { "$@" >"$folder/build.log" 2>&1 || { tail -n 30 "$folder/build.log" >&2; fail "cannot run: $*"; }; }

step_check() {
  local each missing=()
  for each in docker=docs.docker.com/get-started/get-docker kind=kind.sigs.k8s.io/docs/user/quick-start \
    kubectl=kubernetes.io/docs/tasks/tools helm=helm.sh/docs/intro/install; do
    command -v "${each%=*}" >/dev/null || missing+=("cannot find ${each%=*}: install it from https://${each#*=}/")
  done
  [ ${#missing[@]} = 0 ] || fail "${missing[@]}"
  if [[ $(kind version) =~ v0\.([0-9]+) ]] && ((BASH_REMATCH[1] < 29)); then
    fail "kind is ${BASH_REMATCH[0]}: must be v0.29 or later, for Kubernetes 1.33"
  fi
  docker info >/dev/null 2>&1 || fail "cannot reach Docker: start it, and check that \`docker info\` works"
  docker buildx version >/dev/null 2>&1 || fail "cannot find Docker's plugin buildx: install docker-buildx"
  if [[ $(docker info --format '{{.KernelVersion}}') =~ ^([0-9]+)\.([0-9]+) ]] &&
    ((BASH_REMATCH[1] * 100 + BASH_REMATCH[2] < 519)); then
    fail "Docker runs on Linux ${BASH_REMATCH[0]}: must be 5.19 or later"
  fi
}

# https://kind.sigs.k8s.io/docs/user/local-registry/
step_cluster() {
  title "Creating the kind cluster $name, and a registry at $registry"
  local node=$name-control-plane hosts=/etc/containerd/certs.d/$registry
  mkdir -p "$folder"
  if docker start "$node" >/dev/null 2>&1; then
    kind export kubeconfig --name "$name"
  else
    kind create cluster --name "$name" --wait 5m
  fi
  docker start "$name-registry" >/dev/null 2>&1 ||
    logged docker run --detach --name "$name-registry" --network kind --publish "127.0.0.1:$port:5000" registry:3
  # On the node, localhost is the node itself. It reaches the registry by the container's name.
  echo "[host.\"http://$name-registry:5000\"]" |
    docker exec --interactive "$node" sh -c "mkdir -p $hosts && cat >$hosts/hosts.toml"
}

step_images() {
  title "Building the images. The first time, this takes several minutes"
  local image
  for image in launcher agent operator; do
    echo "$registry/hotupgrade/$image:$TAG"
    logged docker build --file "deploy/Dockerfile.$image" --tag "$registry/hotupgrade/$image:$TAG" \
      --build-arg "VERSION=$TAG" --build-arg "LAUNCHER=$registry/hotupgrade/launcher:$TAG" .
    logged docker push "$registry/hotupgrade/$image:$TAG"
  done
  echo "the images of the examples"
  logged env BUILDER=docker REGISTRY=$registry examples/push-images.sh
}

step_install() {
  title "Installing hotupgrade"
  helm upgrade --install hotupgrade charts/hotupgrade --namespace hotupgrade-system --create-namespace \
    --set images.all=true --set-string "image.registry=$registry,image.operator.tag=$TAG,image.agent.tag=$TAG" \
    --wait --timeout 10m >/dev/null
  kubectl delete namespace quickstart --ignore-not-found  # of an earlier run
  kubectl create namespace quickstart
}

# The UIDs of an app's pods, without those that are being deleted.
pods() {
  kube get pods --selector "app=$1" \
    --output 'go-template={{range .items}}{{if not .metadata.deletionTimestamp}}{{.metadata.uid}} {{end}}{{end}}'
}

# The arguments are the kind and the name of a workload, and the folder of its example.
start_client() {
  kube rollout status "$1/$2" --timeout 10m >/dev/null
  kube hotupgrade status "$2" --wait >/dev/null
  [ "$2" != db ] || kube exec db-0 --container db -- psql --quiet --command 'CREATE TABLE orders (id serial)'
  show apply --filename "examples/$3/client.yaml"
  kube wait "pod/$2-client" --for condition=Ready --timeout 5m >/dev/null
  before=$(pods "$2")
}

report() {
  [ "$(pods "$1")" = "$before" ] || fail "the pods were replaced: \`kubectl hotupgrade history $1 -n quickstart\` says why"
  title "Result: no pod of $1 was replaced. Its client counted:"
  kube logs "$1-client" | sort | uniq -c
  kube delete pod "$1-client" --wait=false >/dev/null
}

step_web() {
  title "Deploying a web server, and a client that sends requests"
  show apply --filename examples/web/web.yaml
  show hotupgrade enable deployment/web --overlap Auto --rollback-window 10 --timeout 2m
  start_client deployment web web
  title "Releasing a good version"
  show set image deployment/web web=$registry/web:v2
  show hotupgrade status web --wait
  title "Releasing a broken version. This release is meant to fail"
  show set image deployment/web web=$registry/web:broken
  ! show hotupgrade status web --wait || fail "the broken version was accepted"
  show hotupgrade undo web
  show hotupgrade status web --wait
  report web
}

step_postgresql() {
  title "Deploying PostgreSQL, and a client that writes"
  show apply --filename examples/postgresql/postgresql.yaml
  start_client statefulset db postgresql
  title "Releasing the next version of PostgreSQL"
  show set image statefulset/db db=postgres:15.14-bookworm
  show hotupgrade status db --wait
  report db
}

step_next() {
  title "Done. To try more:"
  cat <<END
  export KUBECONFIG="$KUBECONFIG" PATH="$PWD/.demo/bin:\$PATH"
  kubectl hotupgrade history web --namespace quickstart
  kubectl hotupgrade dashboard
Then follow docs/postgresql.md, or pick an example from examples/README.md.
To delete the cluster and its registry: make quickstart-delete
END
}

step_delete() {
  kind delete cluster --name "$name"
  if docker container inspect "$name-registry" >/dev/null 2>&1; then
    docker rm --force --volumes "$name-registry" >/dev/null
  fi
}

[ $# != 0 ] || fail "no step is given: run \`make quickstart\`"
trap 'fail "the step $step has failed. docs/quickstart.md lists common causes. You can run it again."' ERR
for step; do "step_$step"; done
