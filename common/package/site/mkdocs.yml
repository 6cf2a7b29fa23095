# The themes and the search of mkdocs are not used: they load files from other hosts, or need a web server.
site_name: distcloud manual
docs_dir: ../../../docs
use_directory_urls: false
theme:
  name: null
  custom_dir: theme
  static_templates: [search.html]
plugins: []
hooks: [hooks.py]
