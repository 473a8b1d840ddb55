import io.delta.storage.S3SingleDriverLogStore;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import java.util.Iterator;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.RawLocalFileSystem;

/** Spark's default log store for S3, on a local folder that takes writes like a PUT without a condition. */
public class OverwritingLogStore extends S3SingleDriverLogStore {
  public OverwritingLogStore(Configuration configuration) {
    super(configuration);
  }

  @Override
  public void write(Path path, Iterator<String> actions, Boolean overwrite, Configuration configuration) throws IOException {
    var uploading = new Configuration(configuration);
    uploading.setClass("fs.file.impl", Uploads.class, FileSystem.class);
    uploading.setBoolean("fs.file.impl.disable.cache", true);
    super.write(path, actions, overwrite, uploading);
  }

  /** A file appears when it is closed, and replaces what is there. */
  public static class Uploads extends RawLocalFileSystem {
    @Override
    public FSDataOutputStream create(Path path, boolean overwrite) throws IOException {
      var body = new ByteArrayOutputStream() {
        @Override
        public void close() throws IOException {
          if (!overwrite) SparkJobs.hold();
          Files.move(Files.write(Files.createTempFile(null, null), toByteArray()), pathToFile(path).toPath(), StandardCopyOption.ATOMIC_MOVE);
        }
      };
      return new FSDataOutputStream(body, null);
    }
  }
}
