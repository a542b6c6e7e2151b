# The site of the manual; build it with ./dev docs. hooks.py adds the version and the navigation.
site_name: varve
docs_dir: ../../docs
site_dir: ../../build/site
strict: true
hooks: [hooks.py]

validation:
  nav:
    omitted_files: ignore # a page that the index does not list is reached by links and the search
  links:
    absolute_links: warn
    anchors: warn
    unrecognized_links: warn

theme:
  name: material
  font: false # web fonts need a network
  icon:
    logo: material/layers-triple
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - navigation.tabs.sticky
    - search.highlight
    - toc.follow
  palette:
    primary: blue grey # there is no dark scheme, because the charts have black labels

extra_css: [assets/site.css]
extra_javascript: [assets/names.js]
extra:
  homepage: index.html # the default, a folder, shows a list of files without a server
  polyfills: [assets/iframe-worker.js]

plugins:
  - offline
  - search:
      # Underscores do not separate words, so that open_reader is one.
      separator: '[\s\-,:;!=\[\]()<>{}"`/*&|]+|\.(?!\d)'

markdown_extensions:
  - attr_list
  - sane_lists
  - toc:
      permalink: true
      toc_depth: 4
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as GitHub's
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
