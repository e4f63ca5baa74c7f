apiVersion: v2
name: stint
description: A distributed ID-generation cluster, and a URL shortener built on it
type: application
# Both are the version in Cargo.toml.
version: 0.1.26
appVersion: 0.1.26
kubeVersion: ">=1.27.0-0"
