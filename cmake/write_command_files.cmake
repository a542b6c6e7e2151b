# cmake -D varve=PROGRAM -P write_command_files.cmake
#
# Writes the manual page and the completion scripts of PROGRAM into the working directory.

execute_process(COMMAND "${varve}" manual OUTPUT_FILE varve.1 COMMAND_ERROR_IS_FATAL ANY)
file(ARCHIVE_CREATE OUTPUT varve.1.gz PATHS varve.1 FORMAT raw COMPRESSION GZip)
foreach(shell IN ITEMS bash zsh)
  execute_process(COMMAND "${varve}" completion ${shell} OUTPUT_FILE varve.${shell}
                  COMMAND_ERROR_IS_FATAL ANY)
endforeach()
