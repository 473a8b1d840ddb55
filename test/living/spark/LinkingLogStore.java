import io.delta.storage.HadoopFileSystemLogStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.nio.file.StandardCopyOption;
import java.util.Iterator;
import java.util.UUID;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;

/** Commits by a hard link, which fails if the version exists. Spark's own log store for local folders can replace commits of other processes. */
public class LinkingLogStore extends HadoopFileSystemLogStore {
  public LinkingLogStore(Configuration configuration) {
    super(configuration);
  }

  @Override
  public void write(Path path, Iterator<String> actions, Boolean overwrite, Configuration configuration) throws IOException {
    var target = Paths.get(path.toUri().getPath());
    Iterable<String> lines = () -> actions;
    var written = Files.write(Paths.get(System.getProperty("java.io.tmpdir"), UUID.randomUUID().toString()), lines);
    if (!overwrite) SparkJobs.hold();
    try {
      if (overwrite) Files.move(written, target, StandardCopyOption.ATOMIC_MOVE);
      else Files.createLink(target, written);
    } finally {
      Files.deleteIfExists(written);
    }
  }

  @Override
  public Boolean isPartialWriteVisible(Path path, Configuration configuration) {
    return true;
  }
}
