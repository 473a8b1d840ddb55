@rem Scripts in package.json begin with exec, so that signals from npm reach the server instead of a shell.
@rem On Windows, npm runs them with cmd.exe, which has no such command and finds this file.
@%*
