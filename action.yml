name: lbstack plan
description: Shows what a pull request does to the addresses, announcements and BGP sessions of lbstack.
branding: {icon: git-pull-request, color: blue}
inputs:
  version:
    description: "The release of lbstack to run, such as 0.10.0. Default: that of this action."
  repository:
    description: "The repository that publishes the release, as owner/name. Default: that of this action."
  download-token:
    description: A token that may read the contents of that repository. Only a private repository needs it.
  arguments:
    description: Further arguments of `lbstack plan`, separated by spaces, such as `--path clusters/prod`.
  strict:
    description: With `false`, the action passes although the change adds a request that cannot be met.
    default: "true"
  render:
    description: The runner's Helm renders the changed remote charts, from the sources that the base commit names. `false` turns that off.
    default: "true"
  rendered-old:
    description: "A file or directory with the old version's rendered charts, for `--rendered`. Needs `rendered-new`."
  rendered-new:
    description: The same for the new version.
  kubeconfig:
    description: "The text of a kubeconfig for reading the live Services. Default: the plan reads only the repository."
  token:
    description: The token that writes the comment. It needs the permission `pull-requests` set to `write`.
    default: ${{ github.token }}
runs:
  using: composite
  steps:
    - shell: bash
      run: '"$GITHUB_ACTION_PATH/installers/github/plan"'
      env:
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_REPOSITORY: ${{ inputs.repository || github.action_repository || github.repository }}
        INPUT_DOWNLOAD_TOKEN: ${{ inputs.download-token }}
        INPUT_ARGUMENTS: ${{ inputs.arguments }}
        INPUT_STRICT: ${{ inputs.strict }}
        INPUT_RENDER: ${{ inputs.render }}
        INPUT_RENDERED_OLD: ${{ inputs.rendered-old }}
        INPUT_RENDERED_NEW: ${{ inputs.rendered-new }}
        INPUT_KUBECONFIG: ${{ inputs.kubeconfig }}
        GH_TOKEN: ${{ inputs.token }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
        PUSHED_AFTER: ${{ github.event.before }}
