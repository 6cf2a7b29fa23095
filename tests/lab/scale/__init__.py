"""Large files, directories and catalogs; limits of memory."""
