"""One module for each page that Tools/develop/references writes."""
