# lbstack with one layer-2 pool, for Terraform or OpenTofu:
#   tofu apply -var ip_range_lower_boundary=192.0.2.240 -var ip_range_upper_boundary=192.0.2.250

terraform {
  required_providers {
    helm = {
      source  = "registry.terraform.io/hashicorp/helm"
      version = "~> 3.1"
    }
  }
}

variable "ip_range_lower_boundary" {
  description = "The first address of the pool"
  type        = string
}

variable "ip_range_upper_boundary" {
  description = "The last address of the pool"
  type        = string
}

variable "chart" {
  description = "The chart: a reference in your registry, or a path"
  type        = string
  default     = "oci://registry.example.com/charts/lbstack"
}

variable "kubeconfig" {
  description = "The path of the cluster's kubeconfig"
  type        = string
  default     = "~/.kube/config"
}

provider "helm" {
  kubernetes = {
    config_path = var.kubeconfig
  }
}

# If your cluster enforces Pod Security, create the namespace first, with the label pod-security.kubernetes.io/enforce=privileged.
resource "helm_release" "lbstack" {
  name             = "lbstack"
  chart            = var.chart
  version          = "0.10.0"
  namespace        = "lbstack-system"
  create_namespace = true

  values = [yamlencode({
    stack = {
      profile = "Recommended"
      pools = [{
        name      = "default"
        addresses = ["${var.ip_range_lower_boundary}-${var.ip_range_upper_boundary}"]
      }]
    }
  })]
}
