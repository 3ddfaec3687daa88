# Helm installs crds/ whatever the values say, so the optional CRDs are a subchart. Its version is not lbstack's, and never changes.
apiVersion: v2
name: all-crds
description: The CRDs of lbstack that its operator otherwise creates
version: 1.0.0
