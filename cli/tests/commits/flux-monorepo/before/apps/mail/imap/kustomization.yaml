apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: mail
resources: [services.yaml]
commonAnnotations: {lbstack.dev/allow-shared-ip: imap}
