#!/usr/bin/env bash
# Makes an image as the last stage of deploy/Dockerfile does, from a program that is already built. Needs a static busybox.
# usage: image.sh PROGRAM NAME
set -euo pipefail
deploy=$(cd "$(dirname "$0")/../../deploy" && pwd)
context=$(mktemp -d)
trap 'rm -r "$context"' EXIT
strip -o "$context/stripped" "$1"
cd "$context"
sh "$deploy/image/assemble.sh" stripped "$(command -v busybox)" image
bash "$deploy/../tests/docker/copy-libraries.sh" stripped image
sed -n '/^FROM scratch/,$p' "$deploy/Dockerfile" | sed 's,--from=build /image,image,' >Dockerfile
docker build --quiet --tag "$2" .
