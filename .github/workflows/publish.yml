# Pushes the images of a published release to the repository's container registry.
name: Publish

on:
  release:
    types: [published]

permissions:
  contents: read
  packages: write

jobs:
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - name: Download the images
        run: |
          gh release download "$GITHUB_REF_NAME" --pattern '*.oci.tar' --pattern SHA256SUMS
          sha256sum --check --ignore-missing SHA256SUMS
      - name: Push both architectures under one tag
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for processor in amd64 arm64; do
            skopeo copy "oci-archive:rq-$version-$processor.oci.tar" "docker://$image-$processor"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
